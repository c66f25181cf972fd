"""A `trireme up --no-node` that a test starts and stops itself."""

import os
import pathlib
import subprocess

from .api import Api, endpoint
from .processes import START_TIMEOUT, STOP_TIMEOUT, StartTimeout, free_port, last_lines, wait_until


class ControlPlane:
    """Keeps its data folder, log and ready file in `folder`. While it runs, KUBECONFIG names its administrator."""

    def __init__(self, program, folder):
        self.program = program
        self.folder = pathlib.Path(folder)
        self.data = self.folder / "data"
        self.log = self.folder / "server.log"
        self.process = None

    def start(self, *flags):
        """False if the server exits instead."""
        ready = self.folder / "ready"
        ready.unlink(missing_ok=True)
        command = [self.program, "up", "--no-node", f"--data-dir={self.data}", "--bind-address=127.0.0.1",
                   f"--https-port={free_port()}", f"--ready-file={ready}", *flags]
        with self.log.open("a", encoding="utf-8") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if not wait_until(lambda: ready.exists() or self.process.poll() is not None, START_TIMEOUT):
            self.kill()
            raise StartTimeout(last_lines(self.log))
        if self.process.poll() not in (None, 1):
            raise RuntimeError(f"the server crashed:\n{last_lines(self.log)}")
        os.environ["KUBECONFIG"] = str(self.data / "admin.kubeconfig")
        endpoint.cache_clear()
        return ready.exists()

    def must_start(self, *flags):
        """Returns the administrator's connection."""
        if not self.start(*flags):
            raise RuntimeError(f"the server does not start:\n{last_lines(self.log)}")
        return Api()

    def stop(self):
        self.process.terminate()
        if self.process.wait(STOP_TIMEOUT) != 0:
            raise RuntimeError(f"the server has failed:\n{last_lines(self.log)}")

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
