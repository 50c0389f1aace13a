"""Builds tar files in memory."""

import io
import tarfile


def tar(members, compress=bytes):
    """A tar file of a dict of contents, which may be links."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        for name, content in members.items():
            info = tarfile.TarInfo(name)
            if isinstance(content, bytes):
                info.size = len(content)
            else:
                info.type, info.linkname, content = tarfile.SYMTYPE, str(content), b""
            archive.addfile(info, io.BytesIO(content))
    return compress(data.getvalue())
