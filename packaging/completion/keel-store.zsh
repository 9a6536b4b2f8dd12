#compdef keel-store
# SPDX-License-Identifier: BSD-3-Clause
#
# Completion of keel-store for zsh: options and files.
_arguments '(-)--check' '(-)--print-sql' '(- :)--help' '(- :)--version' '1:configuration:_files'
