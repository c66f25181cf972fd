"""Commands from the manual, for tests that run them as they are written."""

import re

from .processes import ROOT


def commands_of(page: str, words: str) -> list[str]:
    """The lines of the first shell block in docs/PAGE that contains `words`, without its comments."""
    for block in re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs" / page).read_text(), re.M | re.S):
        if words in block:
            return [line for line in block.splitlines() if line.strip() and not line.startswith("# ")]
    raise AssertionError(f'docs/{page} has no shell block with "{words}"')
