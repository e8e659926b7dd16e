#!/usr/bin/env python3
"""Scrapers get every row, or say what they missed. Usage: quick.py MOCRA [unittest arguments]"""

import sys
import unittest

from generated import GeneratedSites
from lists import Pagination
from literals import ScriptLiterals
from logins import Logins
from reports import Reports
from searches import Forms, OwnWork

__all__ = ["Forms", "GeneratedSites", "Logins", "OwnWork", "Pagination", "Reports", "ScriptLiterals"]

if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
