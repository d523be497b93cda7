"""`make site`: the repository's pages as a static site in .cache/site/html. A broken link fails the build."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

MERMAID = "13.0.0"
HERE = Path(__file__).parent
WORK = Path(".cache/site")
SOURCE = WORK / "source"
LINK = re.compile(r'(?:\]\(|src=")([^)"\s#:]+)[)"#]')

# A page goes to the first section that names it.
SECTIONS = {
    "Start": ["README.md", "examples/README.md", "docs/COMPATIBILITY.md", "CHANGELOG.md"],
    "Operate": ["docs/OPERATIONS.md", "docs/CONSOLE.md", "examples/deploy/README.md", "docs/UPGRADING.md"],
    "Security": ["SECURITY.md", "docs/security/*.md"],
    "Measure": ["docs/LOADGEN.md", "docs/CAPACITY.md", "docs/BENCHMARKS.md"],
    "Internals": ["docs/*.md", "CONTRIBUTING.md"],
    "Decisions": ["docs/decisions/*.md"],
}


def stage(path):
    """Copies a file and all that it links to, each to its place in the repository, so that links stay as they are."""
    target = SOURCE / path
    if target.exists():
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(path, target)
    if path.suffix != ".md":
        return
    text = path.read_text()
    for link in LINK.findall(re.sub(r"(?ms)^```.*?^```", "", text)):
        linked = Path(os.path.normpath(path.parent / link))
        if linked.is_dir():  # a site has no listings: its first page stands for it
            linked = min(linked.glob("*.md"))
            text = text.replace(f"]({link})", f"]({Path(link, linked.name)})")
        stage(linked)
    if "```mermaid" in text:  # or the theme would load it from another host
        text += f'\n<script src="{os.path.relpath("mermaid.js", path.parent)}"></script>\n'
    target.write_text(text)


def stage_mermaid():
    archive = WORK / f"mermaid-{MERMAID}.tgz"
    if not archive.exists():
        subprocess.run(["npm", "pack", "--silent", f"mermaid@{MERMAID}"], cwd=WORK, check=True)
    with tarfile.open(archive) as tar:
        (SOURCE / "mermaid.js").write_bytes(tar.extractfile("package/dist/mermaid.min.js").read())


def main():
    shutil.rmtree(SOURCE, ignore_errors=True)
    section_of = {}
    for section, patterns in SECTIONS.items():
        for page in (page for pattern in patterns for page in sorted(Path().glob(pattern))):
            section_of.setdefault(str(page), section)
            stage(page)
    stage_mermaid()
    nav = [{section: [page for page in section_of if section_of[page] == section]} for section in SECTIONS]
    (WORK / "mkdocs.yml").write_text(f"{(HERE / 'mkdocs.yml').read_text()}nav: {json.dumps(nav)}\n")
    subprocess.run([sys.executable, "-m", "zensical", "build", "--clean", "--strict"], cwd=WORK, check=True)
    print(WORK / "html/index.html")


main()
