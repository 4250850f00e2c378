"""Builds the manual as a website, for `make site`.

The pages are written for GitHub. This script adapts a copy of them, adds the help of the commands, runs Zensical,
and checks the links and the search of the result.
"""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from html.parser import HTMLParser
from pathlib import Path
from statistics import median
from urllib.parse import unquote, urlsplit

import yaml

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DOCS = ROOT / "docs"

CODE_SPAN = re.compile(r"`[^`]+`")
# The file of a relative link, without its anchor.
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")
LIST_ITEM = re.compile(r"(-|\d+\.) ")


def is_published(path):
    return path.is_relative_to(DOCS) and path.suffix in (".md", ".png", ".svg")


def adapt_link(page, link, source_url):
    """Sends a link to the repository if the site does not have its target."""
    target = (page.parent / link).resolve()
    if is_published(target) or not target.exists():
        return link
    # GitHub redirects from /blob/ to /tree/ for a folder.
    return f"{source_url}/{target.relative_to(ROOT).as_posix()}"


def make_anchor(title, seen):
    """Returns the anchor that GitHub gives a heading."""
    anchor = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
    earlier = seen[anchor]
    seen[anchor] += 1
    return f"{anchor}-{earlier}" if earlier else anchor


def adapt_lists(lines):
    """Python-Markdown needs four spaces before the content of a list item, and an empty line before a list."""
    padding, previous, in_code = "", "", False
    for line in lines:
        item = LIST_ITEM.match(line)
        if item and not in_code:
            if previous and not LIST_ITEM.match(previous):
                yield ""
            padding = " " * (4 - item.end())
        elif line.startswith(" "):
            line = padding + line
        elif line:
            padding = ""
        if line.lstrip().startswith("```"):
            in_code = not in_code
        previous = line
        yield line


def adapt_page(page, source_url):
    lines, anchors, in_code = [], Counter(), False
    for line in adapt_lists(page.read_text("utf-8").splitlines()):
        if line.lstrip().startswith("```"):
            in_code = not in_code
        elif not in_code:
            line = LINK.sub(lambda link: adapt_link(page, link[0], source_url), line)
            if heading := re.match(r"#+ (.*)", line):
                line += f" {{#{make_anchor(heading[1], anchors)}}}"
            elif line.startswith("|"):
                # Only GitHub needs a backslash before | in the code of a table.
                line = CODE_SPAN.sub(lambda code: code[0].replace(r"\|", "|"), line)
        lines.append(line)
    return "\n".join(lines) + "\n"


def link_command(match):
    words = match[1].split()
    return f"- [`{match[1]}`](../commands/{'-'.join(words[:2])}.md#{'-'.join(words)})"


def copy_pages(pages, commands, source_url):
    for source in filter(is_published, DOCS.rglob("*")):
        copy = pages / source.relative_to(DOCS)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix == ".md":
            copy.write_text(adapt_page(source, source_url), "utf-8")
        else:
            shutil.copyfile(source, copy)
    shutil.copytree(commands, pages / "commands")
    index = pages / "reference/cli.md"
    index.write_text(re.sub(r"(?m)^- `(ashlar [^`]+)`", link_command, index.read_text("utf-8")), "utf-8")


def make_navigation(pages):
    """Returns a section for each folder. Pages have the order of their links in the READMEs; unlisted ones come last."""
    ordered = []
    for index in [pages / "README.md", *sorted(pages.glob("*/README.md"))]:
        # The links of the introduction are not part of the table of contents.
        contents = re.split(r"(?m)^(?:## |\|)", index.read_text("utf-8"), maxsplit=1)[-1]
        ordered += [index, *((index.parent / link).resolve() for link in LINK.findall(contents))]
    existing = sorted(pages.rglob("*.md"), key=lambda page: page.with_suffix(""))
    sections = {}
    for page in dict.fromkeys(ordered + existing):
        if page in existing:
            path = page.relative_to(pages)
            folder = path.parts[0] if len(path.parts) > 1 else ""
            sections.setdefault(folder.capitalize(), []).append(path.as_posix())
    # A section stands where most of its pages are listed, although one of them may be listed earlier.
    rank = (ordered + existing).index
    top = sections.pop("")
    titles = sorted(sections, key=lambda title: median(rank(pages / path) for path in sections[title]))
    return top + [{title: sections[title]} for title in titles]


def replace_search(site):
    """Puts search.js in the place of Zensical's search worker."""
    [worker] = site.glob("assets/javascripts/workers/search.*.js")
    shutil.copyfile(HERE / "search.js", worker)


class BuiltPage(HTMLParser):
    """The anchors and links of an HTML file."""

    def __init__(self, path):
        super().__init__()
        self.anchors, self.links = set(), set()
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag, attrs):
        self.anchors.update(value for name, value in attrs if name == "id")
        self.links.update(value for name, value in attrs if name in ("href", "src") and value)


def find_broken_links(site):
    pages = {path: BuiltPage(path) for path in sorted(site.rglob("index.html"))}
    for path, page in pages.items():
        for link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme:
                continue
            target = (path.parent / unquote(url.path)).resolve()
            if target.is_dir():
                target /= "index.html"
            lacks_anchor = url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors
            if lacks_anchor or not target.exists():
                yield f"{path.relative_to(site)} links to {link}, which does not exist"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commands", type=Path, help="the folder with the help of the commands")
    parser.add_argument("site", type=Path, help="the folder to create")
    parser.add_argument("repository", help="the repository's URL")
    parser.add_argument("commit", help="the commit for links to source files")
    parser.add_argument("site_url", help="the site's URL, which may be empty")
    args = parser.parse_args()

    with tempfile.TemporaryDirectory() as name:
        work = Path(name).resolve()
        copy_pages(work / "docs", args.commands, f"{args.repository}/blob/{args.commit}")
        config = yaml.safe_load((HERE / "config.yml").read_text("utf-8"))
        config["nav"] = make_navigation(work / "docs") + [{"Source code": args.repository}]
        if args.site_url:
            config["site_url"] = args.site_url
        (work / "mkdocs.yml").write_text(yaml.safe_dump(config), "utf-8")
        subprocess.run([Path(sys.executable).with_name("zensical"), "build"], cwd=work, check=True)
        shutil.copytree(work / "site", args.site)
    replace_search(args.site)
    if broken := list(find_broken_links(args.site.resolve())):
        sys.exit("\n".join(broken))
    if not shutil.which("node"):
        print("The search was not checked, because Node.js is not installed.", file=sys.stderr)
        return
    sys.exit(subprocess.run(["node", HERE / "check-search.js", args.site], check=False).returncode)


if __name__ == "__main__":
    main()
