"""Tests the mirror of a folder. ../src/network/helper-modules.test.ts runs this file."""

from __future__ import annotations

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import folders


class MirrorTest(unittest.TestCase):
    @mock.patch.object(folders, "MAX_MIRROR_ENTRIES", 50)
    def test_has_links_for_the_deep_folders_beyond_its_limit(self) -> None:
        with tempfile.TemporaryDirectory() as root:
            original, mirror = Path(root, "original"), Path(root, "mirror")
            files = [f"project/{folder}/{file}" for folder in range(20) for file in range(20)]
            for file in files:
                (original / file).parent.mkdir(parents=True, exist_ok=True)
                (original / file).write_text(file)

            folders.build_mirror(str(original), str(mirror), {})

            self.assertLess(sum(len(below) + len(names) for _, below, names in os.walk(mirror)), 100)
            (mirror / folders.ORIGINALS).symlink_to(original)
            self.assertEqual([(mirror / file).read_text() for file in files], files)


if __name__ == "__main__":
    unittest.main()
