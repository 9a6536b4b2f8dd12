# SPDX-License-Identifier: BSD-3-Clause
"""The mkdocs hooks that turn docs/, which is written for a Git host, into a site that works offline.

Invariants:
  1. The navigation is the index, docs/README.md. A page that it omits is a warning, which `--strict` makes an error.
  2. A heading has the same anchor as on GitHub.
  3. No link leads into the source tree, because the site is installed without it.
  4. A link to a missing anchor is a warning too. mkdocs 1.4 itself checks only that the page exists.
"""
import json
import logging
import pathlib
import posixpath
import re
import textwrap
import urllib.parse

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import Files
from mkdocs.structure.nav import Navigation
from mkdocs.structure.pages import Page

INDEX = "README.md"
LINK = re.compile(r"\[([^][]+)\]\(([^)\s]+)\)")
INDENTED_FENCE = re.compile(r"^( +)```\w*\n(.*?)^\1```$", re.M | re.S)

log = logging.getLogger("mkdocs.plugins.keel")


class GitHubAnchors:
    """The `slugify` function for one page. GitHub appends -1, -2 and so on to a repeated anchor."""

    def __init__(self) -> None:
        self.uses: dict[str, int] = {}

    def __call__(self, heading: str, separator: str) -> str:
        anchor = re.sub(r"[^\w -]", "", heading.strip().lower()).replace(" ", separator)
        earlier = self.uses.get(anchor, 0)
        self.uses[anchor] = earlier + 1
        return f"{anchor}-{earlier}" if earlier else anchor


def read_navigation(index: str) -> list[dict[str, list[dict[str, str]]]]:
    """Each heading of the index is a section, and the links below it are its pages."""
    sections = []
    for section in re.split(r"^## ", index, flags=re.M)[1:]:
        title, _, body = section.partition("\n")
        sections.append({title: [{" ".join(text.split()): path} for text, path in LINK.findall(body)]})
    return sections


def replace_source_links(markdown: str, page_path: str, root: pathlib.Path) -> str:
    """Replaces each link to a file outside docs/ with its text and the file's path."""
    def replace(link: re.Match[str]) -> str:
        text, target = link.groups()
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page_path), target.partition("#")[0]))
        if path.split("/")[0] == "docs":
            return link[0]
        if not (root / path).exists():
            log.warning("%s links to %s, which is not in the source tree", page_path, path)
        if path.endswith(text.strip("`/")):
            return f"`{path}`"
        return f"{text} (`{path}` in the source tree)"
    return LINK.sub(replace, markdown)


def indent_nested_code(markdown: str) -> str:
    """Python-Markdown has no fenced code inside a list item, only code that is indented by four more spaces."""
    def replace(block: re.Match[str]) -> str:
        depth = (len(block[1]) + 3) // 4
        return "\n" + textwrap.indent(textwrap.dedent(block[2]), "    " * (depth + 1))
    return INDENTED_FENCE.sub(replace, markdown)


def broken_anchors(site: pathlib.Path) -> list[tuple[str, str]]:
    """Returns the page and the target of each link whose anchor is not in the built site."""
    pages = {path.relative_to(site).as_posix(): path.read_text(encoding="utf-8") for path in sorted(site.rglob("*.html"))}
    anchors = {name: set(re.findall(r'<\w+ [^>]*?\bid="([^"]+)"', html)) for name, html in pages.items()}
    broken = []
    for name, html in pages.items():
        for path, anchor in re.findall(r'<a [^>]*?\bhref="([^":#]*)#([^"]+)"', html):
            target = posixpath.normpath(posixpath.join(posixpath.dirname(name), path)) if path else name
            if target in anchors and urllib.parse.unquote(anchor) not in anchors[target]:
                broken.append((name, f"{target}#{anchor}"))
    return broken


def convert_search_index(site: pathlib.Path) -> None:
    """Turns the index into a script, because a page under file:// may load scripts but may not fetch JSON."""
    index = site / "search" / "search_index.json"
    entries = json.loads(index.read_text(encoding="utf-8"))["docs"]
    index.with_suffix(".js").write_text(f"window.searchEntries = {json.dumps(entries)};\n", encoding="utf-8")
    index.unlink()


def on_config(config: MkDocsConfig) -> None:
    index = pathlib.Path(config["docs_dir"], INDEX).read_text(encoding="utf-8")
    config["nav"] = [{"Contents": INDEX}, *read_navigation(index)]


def on_nav(nav: Navigation, config: MkDocsConfig, files: Files) -> None:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed:
            log.warning("%s is missing from the navigation: link to it in docs/%s", file.src_uri, INDEX)


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    config["mdx_configs"]["toc"]["slugify"] = GitHubAnchors()
    return indent_nested_code(replace_source_links(markdown, page.file.src_uri, pathlib.Path(config["docs_dir"]).parent))


def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """In a table, GitHub removes the backslash before a pipe even inside code."""
    return re.sub(r"<td.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)


def on_post_build(config: MkDocsConfig) -> None:
    site = pathlib.Path(config["site_dir"])
    convert_search_index(site)
    for sitemap in site.glob("sitemap.xml*"):  # empty, because the site has no URL
        sitemap.unlink()
    for page, link in broken_anchors(site):
        log.warning("%s links to %s, but that page has no such heading", page, link)
