"""Lets a test import the helpers of this folder, and the tests of any topic.

Python looks only beside the program that it runs, so each topic's folder has a link to this file.
"""

import sys
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
sys.path.insert(0, str(FOLDER))
