"""Loads the style sheet of SVG pictures."""

from __future__ import annotations

from pathlib import Path

FOLDER = Path(__file__).parent

PICTURE = (FOLDER / "picture.css").read_text("utf-8")
"""The CSS of a picture, with a light and a dark theme."""
