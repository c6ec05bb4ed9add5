# shellcheck shell=sh
# A fake chain binary for the shared cases. It writes its process ID to HOME/pid, and runs until it is killed.
for home; do :; done
if [ "$1" = init ]; then
	mkdir -p "$home/config"
	: >"$home/config/config.toml"
	: >"$home/config/app.toml"
	exit 0
fi
if grep -qs fail-at-start "$home/data/application.db/mark" "$home/config/config.toml"; then
	echo "Error: failed to start" >&2
	exit 1
fi
echo $$ >"$home/pid.new"
mv "$home/pid.new" "$home/pid"
exec sleep 600
