"""What a machine needs to build and store the container image."""

STORAGE = """
printf '[storage]\\ndriver="overlay"\\nrunroot="/run/storage"\\ngraphroot="/var/lib/storage"\\n' >/etc/containers/storage.conf
mkdir /var/lib/storage; mount -t tmpfs storage /var/lib/storage
"""  # noqa: E501
"""A script that lets podman use overlayfs. Otherwise each container would be a copy of the whole image."""
