// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.GET and JSON.MGET, which reply with JSON text. A legacy path yields its first match, and JSONPath an array of
// all matches. In RESP3, JSON.GET can also reply with native types.
#include <string>
#include <unordered_set>

#include "datatypes/command/result_meter.h"
#include "datatypes/command/slicer.h"
#include "datatypes/encodings/hash.h"
#include "datatypes/json/commands/common.h"
#include "datatypes/json/external.h"
#include "datatypes/json/parser.h"
#include "datatypes/json/path/budget.h"
#include "datatypes/json/printer.h"

namespace keel::json {

namespace {

using PathTexts = absl::InlinedVector<Bytes, 1>;

constexpr ErrorText kExpandNeedsResp3{"ERR FORMAT EXPAND and EXPAND1 require RESP3"};

// EXPAND1 gives containers as JSON text, and EXPAND as arrays and maps.
enum class ReplyFormat : std::uint8_t { string, expand1, expand };

struct GetArguments {
    Layout layout;
    ReplyFormat format = ReplyFormat::string;
    PathTexts paths;
};

Result<Value> evaluate_projection(Node root, const Path& path, jsonpath::Budget* shared) {
    KEEL_TRY(const std::string text, path.project(root, shared));
    return parse_stored(text, 2 * kStorageLimits.depth);  // a projection can wrap stored values in further arrays
}

Status print_projection(Printer& printer, Node root, const Path& path, jsonpath::Budget* shared) {
    KEEL_TRY(const Value values, evaluate_projection(root, path, shared));
    printer.value(values.node());
    return {};
}

// A legacy path has a match.
void print_selected(Printer& printer, const Matches& matches, bool legacy) {
    if (legacy) return printer.value(matches[0].node);
    printer.open(Kind::array);
    for (const Match& match : matches) {
        printer.element();
        printer.value(match.node);
    }
    printer.close(Kind::array);
}

Status print_matches(Printer& printer, Node root, const Path& path, bool legacy, jsonpath::Budget* shared = nullptr) {
    if (path.is_projection()) return print_projection(printer, root, path, shared);
    Matches matches{Matches::Locations::omitted};
    KEEL_TRY(path.select(root, matches, shared));
    if (legacy && matches.empty()) return kMissingPath;
    print_selected(printer, matches, legacy);
    return {};
}

// The same as print_selected(). A step ends with text that the caller must consume.
Steps print_selected_in_steps(Printer& printer, const Matches& matches, bool legacy) {
    if (!legacy) printer.open(Kind::array);
    for (const Match& match : matches) {
        if (!legacy) printer.element();
        KEEL_AWAIT(printer.value_in_steps(match.node));
        if (legacy) co_return;
        if (printer.text().size() >= Printer::kStepBytes) co_await kEndOfStep;
    }
    printer.close(Kind::array);
}

Steps reply_in_steps(Matches matches, bool legacy, Layout arguments, RequestBudget budget, SlicedOutput& out) {
    const std::string indent{arguments.indent};  // the first step runs while the arguments exist
    const std::string newline{arguments.newline};
    const std::string space{arguments.space};
    Printer printer{{indent, newline, space}, budget.max_reply_bytes()};
    Steps printing = print_selected_in_steps(printer, matches, legacy);
    for (bool has_more = true; has_more;) {
        has_more = printing.step();
        if (const Status fits = budget.check_reply(out.length + printer.text().size()); !fits) {
            out.reply.error(fits.error());
            co_return;
        }
        out.append_to_bulk(printer.text());
        printer.consume(printer.text().size());
        if (has_more) co_await kEndOfStep;
    }
}

// For a path that is no projection, in a large document.
[[gnu::noinline]] Status reply_from_large(Context& cx, const Entry& entry, const Path& path, const Layout& layout) {
    const Node root = root_of(entry.payload());
    const RequestBudget budget = budget_for(cx, root);
    Matches matches{Matches::Locations::omitted};
    KEEL_TRY(path.select(root, matches));
    if (path.is_legacy() && matches.empty()) return kMissingPath;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < matches.size() && bytes < kLongReplyBytes; ++i) bytes += memory_of(matches[i].node);
    if (bytes >= kLongReplyBytes && may_slice(cx)) {
        return cx.slicer->reply(cx, ReplyKind::bulk, &entry, [&](SlicedOutput& out) {
            return reply_in_steps(std::move(matches), path.is_legacy(), layout, budget, out);
        });
    }
    const RequestBudget of_text = budget.with_copies(Printer::kCopies);
    Printer printer{layout, of_text.max_reply_bytes()};
    print_selected(printer, matches, path.is_legacy());
    KEEL_TRY(of_text.check_reply(printer.text().size()));
    cx.reply().bulk(printer.text());
    return {};
}

// Prints an object with a member for each distinct path.
Status print_several_paths(const Context& cx, Printer& printer, Node root, const PathTexts& texts) {
    // A parsed path can be far larger than its text, so only one is kept at a time.
    bool all_legacy = true;
    for (const Bytes text : texts) {
        KEEL_TRY(const Path path, parse_path(cx, text));
        all_legacy &= path.is_legacy();
    }
    std::unordered_set<Bytes, BytesHash> printed;
    jsonpath::Budget budget{root, path_limits(cx)};
    printer.open(Kind::object);
    for (const Bytes text : texts) {
        if (printer.overflowed() || !printed.insert(text).second) continue;
        KEEL_TRY(const Path path, parse_path(cx, text));
        printer.member(text);
        KEEL_TRY(print_matches(printer, root, path, all_legacy, &budget));
    }
    printer.close(Kind::object);
    return {};
}

void reply_expanded(Reply& reply, Node node, ReplyFormat format) {
    if (node.kind() == Kind::boolean) return reply.boolean(node.boolean());
    if (!node.is_container()) return reply_as_resp(reply, node);
    if (format == ReplyFormat::expand1) return reply.bulk(to_text(node));
    if (node.kind() == Kind::object) {
        reply.map(node.size());
    } else {
        reply.array(node.size());
    }
    for (const Child& child : node) {
        if (node.kind() == Kind::object) reply.bulk(child.name);
        reply_expanded(reply, child.value, format);
    }
}

// For each path of either kind, an array of its matches.
Status reply_with_expanded_matches(Context& cx, Node root, const GetArguments& arguments) {
    BoundedReply bounded{cx, budget_for(cx, root)};
    jsonpath::Budget steps{root, path_limits(cx)};
    ResultMeter meter{cx};
    bounded.reply().array(arguments.paths.size());
    for (const Bytes text : arguments.paths) {
        if (!bounded.fits()) break;
        KEEL_TRY(const Path path, parse_path(cx, text));
        Matches matches{Matches::Locations::omitted};
        Value projected;
        if (path.is_projection()) {
            KEEL_TRY(projected, evaluate_projection(root, path, &steps));
            for (const Child& child : projected.node()) matches.add(child.value, {});
        } else {
            KEEL_TRY(path.select(root, matches, &steps));
        }
        bounded.reply().array(matches.size());
        for (const Match& match : matches) {
            if (!bounded.fits()) break;
            KEEL_TRY(meter.require(Printer::kCopies * memory_of(match.node)));
            reply_expanded(bounded.reply(), match.node, arguments.format);
        }
    }
    return bounded.send();
}

// FORMAT is a legacy path, unless the name of a format follows.
void parse_format_or_path(Args& args, GetArguments& arguments) {
    const auto first = args.next<Bytes>();
    if (equal_nocase(first, "FORMAT")) {
        using Named = std::pair<Bytes, ReplyFormat>;
        for (const auto& [name, format] : {Named{"STRING", ReplyFormat::string}, Named{"EXPAND1", ReplyFormat::expand1},
                                           Named{"EXPAND", ReplyFormat::expand}}) {
            if (!args.accept(name)) continue;
            arguments.format = format;
            return;
        }
    }
    arguments.paths.push_back(first);
}

Status parse_get_arguments(Args& args, GetArguments& arguments) {
    while (args.more()) {
        if (args.accept("INDENT")) {
            arguments.layout.indent = args.next<Bytes>();
        } else if (args.accept("NEWLINE")) {
            arguments.layout.newline = args.next<Bytes>();
        } else if (args.accept("SPACE")) {
            arguments.layout.space = args.next<Bytes>();
        } else if (!args.accept("NOESCAPE")) {  // asks for unescaped UTF-8, which is the default
            parse_format_or_path(args, arguments);
        }
    }
    if (arguments.paths.empty()) arguments.paths.push_back(kLegacyRoot);
    return args.done();
}

// The text of a small document usually fits every budget, so none is computed unless it turns out to be long.
template <typename Print>
Status reply_printed(Context& cx, Node root, const Layout& layout, const Print& print) {
    constexpr std::size_t kAlwaysAllowedBytes = std::size_t{16} * 1024;
    if (root.paged() == nullptr) {
        Printer printer{layout, kAlwaysAllowedBytes};
        KEEL_TRY(print(printer));
        if (!printer.overflowed()) {
            cx.reply().bulk(printer.text());
            return {};
        }
    }
    const RequestBudget budget = budget_for(cx, root).with_copies(Printer::kCopies);
    Printer printer{layout, budget.max_reply_bytes()};
    KEEL_TRY(print(printer));
    KEEL_TRY(budget.check_reply(printer.text().size()));
    cx.reply().bulk(printer.text());
    return {};
}

// JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path ...]
Status json_get(Context& cx) {
    const Key key = cx.next_key();
    GetArguments arguments;
    KEEL_TRY(parse_get_arguments(cx.args, arguments));
    const auto& [layout, format, paths] = arguments;
    if (format != ReplyFormat::string && cx.reply().protocol() != 3) return kExpandNeedsResp3;
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    if (entry == nullptr) {
        cx.reply().null();
        return {};
    }
    const Node root = root_of(entry->payload());
    if (format != ReplyFormat::string) return reply_with_expanded_matches(cx, root, arguments);
    if (paths.size() > 1)
        return reply_printed(cx, root, layout,
                             [&](Printer& printer) { return print_several_paths(cx, printer, root, arguments.paths); });
    KEEL_TRY(const Path& path, parse_path(cx, paths.front()));
    if (memory_of(root) >= kLongReplyBytes && !path.is_projection()) return reply_from_large(cx, *entry, path, layout);
    return reply_printed(cx, root, layout,
                         [&](Printer& printer) { return print_matches(printer, root, path, path.is_legacy()); });
}

// Raises a budget once for each document, however often it is named. A usual request ends before keys are recorded.
class DocumentCredit {
  public:
    void add(RequestBudget& budget, Bytes key, Node root) {
        const std::uint64_t bytes = memory_of(root);
        total_bytes_ += bytes;
        if (total_bytes_ < kUnrecordedBytes || keys_.insert(key).second) budget.allow_for_value(bytes);
    }

  private:
    static constexpr std::uint64_t kUnrecordedBytes = std::uint64_t{1} << 20;

    std::uint64_t total_bytes_ = 0;
    std::unordered_set<Bytes> keys_;
};

Status reply_for_mget_document(BoundedReply& bounded, Node root, const Path& path, jsonpath::Budget& steps) {
    const std::size_t written_bytes = bounded.reply().output().bytes();
    Printer printer{{}, bounded.budget().max_reply_bytes() - written_bytes};
    if (Status printed = print_matches(printer, root, path, path.is_legacy(), &steps); !printed) {
        if (!printed.error().is(kMissingPath)) return printed;
        bounded.reply().null();
        return {};
    }
    KEEL_TRY(bounded.budget().check_reply(written_bytes + printer.text().size()));
    bounded.reply().bulk(printer.text());
    return {};
}

// JSON.MGET key [key ...] path
Status json_mget(Context& cx) {
    KEEL_TRY(const Path path, parse_path(cx, cx.args.words().back()));
    BoundedReply bounded{cx, RequestBudget{cx}.with_copies(Printer::kCopies)};
    jsonpath::Budget steps{Node{}, path_limits(cx)};
    DocumentCredit credit;
    bounded.reply().array(cx.args.left() - 1);
    while (cx.args.left() > 1 && bounded.fits()) {
        const Key key = cx.next_key();
        const Entry* const entry = cx.read(key);
        if (entry == nullptr || entry->type() != Type::json) {
            bounded.reply().null();
            continue;
        }
        const Node root = root_of(entry->payload());
        steps.continue_on(key.text, root);
        credit.add(bounded.budget(), key.text, root);
        KEEL_TRY(reply_for_mget_document(bounded, root, path, steps));
    }
    return bounded.send();
}

constexpr CommandSpec kGetSpecs[] = {
    define("json.get", json_get, at_least(2), Flag::readonly,
           "key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT (STRING|EXPAND1|EXPAND)] [path [path ...]]",
           "Returns the values at one or more paths as JSON text."),
    with_keys(key_range(Use::read, 1, -2),
              define("json.mget", json_mget, at_least(3), Flag::readonly, "key [key ...] path",
                     "Returns the values at a path in several documents.")),
};

}  // namespace

const std::span<const CommandSpec> kGetCommands{kGetSpecs};

}  // namespace keel::json
