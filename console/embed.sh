#!/bin/sh
# embed.sh FILE… - writes a C file with these files as console_assets[] (console/assets.h) to standard output.
set -eu

echo '#include "console/assets.h"'
echo 'const struct console_asset console_assets[] = {'
for file; do
	size=$(wc -c <"$file")
	echo "{\"${file##*/}\", (const unsigned char[]){"
	od -An -v -tu1 "$file" | sed 's/[0-9][0-9]*/&,/g'
	echo "}, $size},"
done
echo '{NULL, NULL, 0}};'
