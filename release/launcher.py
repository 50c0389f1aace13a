"""The main module of the tools as one file. Python cannot load an extension module from an archive, so this unpacks the archive first.

Old versions of Python must be able to parse this file, so that it can tell their users what it needs.
"""

import contextlib
import os
import platform
import shutil
import stat
import sys
import tempfile
import zipfile

PYTHON = f"{sys.version_info[0]}.{sys.version_info[1]}"


def check_machine(archive):
    supported = sorted(name.rstrip("/") for name in archive.namelist() if name.startswith("3.") and name.split("/", 1)[1] == "")
    if PYTHON not in supported:
        sys.exit(f"pyovn: this file needs Python {supported[0]} to {supported[-1]}, and this is {PYTHON}")
    if platform.machine() != "x86_64" or platform.libc_ver()[0] != "glibc":
        sys.exit("pyovn: this file needs x86-64 Linux with glibc")


def private_cache():
    """A directory that lasts and that no other user can change, or None."""
    cache = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "pyovn")
    try:
        # Under sudo, the home directory may be another user's, who could replace the code.
        parent = os.path.dirname(cache)
        if not os.path.isabs(cache) or os.stat(parent if os.path.exists(parent) else os.path.dirname(parent)).st_uid != os.geteuid():
            return None
        os.makedirs(cache, 0o700, exist_ok=True)
        status = os.lstat(cache)
    except OSError:
        return None
    is_private = stat.S_ISDIR(status.st_mode) and status.st_uid == os.geteuid() and not status.st_mode & 0o077
    return cache if is_private and os.access(cache, os.W_OK) and not os.statvfs(cache).f_flag & os.ST_NOEXEC else None


def unpack(archive, parent):
    """The directory in `parent` that has the archive's files. It appears at once, because several commands may start together."""
    folder = os.path.join(parent, archive.read("name").decode())
    if os.path.isdir(folder):
        return folder
    scratch = None
    try:
        scratch = tempfile.mkdtemp(dir=parent)
        archive.extractall(scratch)
        os.rename(scratch, folder)
    except OSError as error:
        if scratch:
            shutil.rmtree(scratch, ignore_errors=True)
        if not os.path.isdir(folder):
            sys.exit(f"pyovn: cannot unpack itself into {parent} ({error.strerror}); set XDG_CACHE_HOME to another directory")
    return folder


def temporary_directory():
    """A directory that is removed when this process has ended, however it ends. A child process waits for that."""
    try:
        folder = tempfile.mkdtemp(prefix="pyovn-")
    except OSError:
        sys.exit("pyovn: there is no directory to unpack itself into; set XDG_CACHE_HOME to one")
    reading, writing = os.pipe()
    if os.fork() == 0:
        os.setsid()
        for descriptor in {0, 1, 2, writing} - {reading}:
            with contextlib.suppress(OSError):
                os.close(descriptor)
        os.read(reading, 1)
        shutil.rmtree(folder, ignore_errors=True)
        os._exit(0)
    os.close(reading)
    return folder


def main():
    with zipfile.ZipFile(os.path.dirname(__file__)) as archive:
        check_machine(archive)
        folder = unpack(archive, private_cache() or temporary_directory())
    sys.path[:1] = [os.path.join(folder, PYTHON), os.path.join(folder, "any")]
    from pyovn.programs.pyovn import main as pyovn

    return pyovn()


if __name__ == "__main__":
    sys.exit(main())
