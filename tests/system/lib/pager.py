"""A notify_command that writes each page into a file."""


class Pager:
    def __init__(self, lab):
        self._file, program = lab.dir / "pages", lab.dir / "page"
        self._file.touch()
        program.write_text(f'#!/bin/sh\necho "$1 $2" >>{self._file}\n')
        program.chmod(0o755)
        self.settings = {"node.notify_command": program}  # for the nodes

    def pages(self, beginning):
        """Returns the pages that begin so: "red HOME_DOWN", or "ok ENDED: HOME_DOWN"."""
        return [line for line in self._file.read_text().splitlines() if line.startswith(beginning)]

    def is_quiet(self):
        """No page has come, or the last one says that all is over."""
        return all(page.startswith(("ok ", "blue ")) for page in self.pages("")[-1:])
