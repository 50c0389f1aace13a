"""The main module of the tools as one file. Python cannot load an extension module from an archive, so this unpacks the
archive first.

Python 3.6 and later must be able to parse this file, so that it can tell their users what it needs.
"""

import contextlib
import importlib.machinery
import importlib.util
import os
import platform
import shutil
import stat
import sys
import tempfile
import zipfile
import zlib

PYTHON = f"{sys.version_info[0]}.{sys.version_info[1]}"


def refuse(text):
    """End with the exit status 2, because 1 is the answer "no" of several commands."""
    sys.stderr.write(f"pyovn: {text}\n")
    sys.exit(2)


def check_machine(archive):
    python = archive.read("python").decode()
    if python != PYTHON:
        refuse(f"this file needs Python {python}, and this is {PYTHON}; run it with python{python}, or use the bundle")
    machine = archive.read("machine").decode()
    if platform.machine() != machine or platform.libc_ver()[0] != "glibc":
        refuse(f"this file needs {machine} Linux with glibc")


def private_cache():
    """A directory that lasts and that no other user can change, or None."""
    cache = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "pyovn")
    try:
        # Under sudo, the home directory may be another user's, who could replace the code.
        parent = os.path.dirname(cache)
        if (
            not os.path.isabs(cache)
            or os.stat(parent if os.path.exists(parent) else os.path.dirname(parent)).st_uid != os.geteuid()
        ):
            return None
        os.makedirs(cache, 0o700, exist_ok=True)
        status = os.lstat(cache)
    except OSError:
        return None
    is_private = stat.S_ISDIR(status.st_mode) and status.st_uid == os.geteuid() and not status.st_mode & 0o077
    return cache if is_private and os.access(cache, os.W_OK) and not os.statvfs(cache).f_flag & os.ST_NOEXEC else None


def unpack(archive, parent):
    """The directory in `parent` that has the archive's files. Those that are missing or damaged are written."""
    folder = os.path.join(parent, archive.read("name").decode())
    try:
        for member in archive.infolist():
            path = os.path.join(folder, member.filename)
            if member.filename.startswith("packages/") and not member.is_dir() and not is_intact(path, member):
                write(path, archive.read(member))
    except OSError as error:
        refuse(f"cannot unpack itself into {parent} ({error.strerror}); set XDG_CACHE_HOME to another directory")
    return folder


def is_intact(path, member):
    try:
        with open(path, "rb", buffering=0) as file:
            return zlib.crc32(file.read(member.file_size + 1)) == member.CRC
    except OSError:
        return False


def write(path, data):
    """The file appears at once, because several commands may start together."""
    os.makedirs(os.path.dirname(path), exist_ok=True)
    descriptor, scratch = tempfile.mkstemp(dir=os.path.dirname(path))
    try:
        with open(descriptor, "wb") as file:
            file.write(data)
        os.replace(scratch, path)
    except OSError:
        os.unlink(scratch)
        raise


class SourceLoader(importlib.machinery.SourceFileLoader):
    """Compiles a module again if its cached bytecode is damaged."""

    def get_code(self, fullname):
        try:
            return super().get_code(fullname)
        except (EOFError, ImportError, TypeError, ValueError):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(importlib.util.cache_from_source(self.path))
            return super().get_code(fullname)


def import_from(folder):
    def find_in(path):
        if not path.startswith(folder):
            raise ImportError(path)
        extensions = (importlib.machinery.ExtensionFileLoader, importlib.machinery.EXTENSION_SUFFIXES)
        return importlib.machinery.FileFinder(path, extensions, (SourceLoader, importlib.machinery.SOURCE_SUFFIXES))

    sys.path_hooks.insert(0, find_in)
    sys.path[0] = os.path.join(folder, "packages")


def temporary_directory():
    """A directory that is removed when this process has ended, however it ends. A child process waits for that."""
    try:
        folder = tempfile.mkdtemp(prefix="pyovn-")
    except OSError:
        refuse("there is no directory to unpack itself into; set XDG_CACHE_HOME to one")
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
    try:
        with zipfile.ZipFile(os.path.dirname(__file__)) as archive:
            check_machine(archive)
            folder = unpack(archive, private_cache() or temporary_directory())
    except (zipfile.BadZipFile, zlib.error) as error:
        refuse(f"this file is damaged ({error}); copy it again")
    import_from(folder)
    from pyovn.programs.pyovn import main as pyovn

    return pyovn()


if __name__ == "__main__":
    sys.exit(main())
