// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/extension/module_items.h"

#include <fmt/core.h>

namespace keel {

Status read_module_items(Loader& in, Bytes module, absl::FunctionRef<void(ModuleItem&&)> visit) {
    for (;;) {
        KEEL_TRY(const std::uint64_t kind, in.length());
        if (kind > static_cast<std::uint64_t>(ModulePart::string))
            return Error{fmt::format("data of the module '{}' is damaged", module)};
        ModuleItem item{static_cast<ModulePart>(kind)};
        if (item.kind == ModulePart::end) return {};
        if (item.kind == ModulePart::string) {
            KEEL_TRY(item.text, in.string());
        } else if (item.kind == ModulePart::float32) {
            KEEL_TRY(const Bytes raw, in.raw(sizeof(float)));
            item.number = load_le<std::uint32_t>(raw.data());
        } else {
            KEEL_TRY(item.number, item.kind == ModulePart::float64 ? in.u64() : in.length());
        }
        visit(std::move(item));
    }
}

}  // namespace keel
