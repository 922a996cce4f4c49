#!/bin/bash
# No Python file has a finding of flake8. Its settings are in .flake8.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(scripts py python3)
flake8 "${files[@]}" 2>&1 | verdict "${#files[@]}"
