# shellcheck shell=bash
# The demo's progress output; demo.sh sources this file. Each phase prints one line with the time
# since the start. Between start_log and stop_log, all other output goes to a log file.

exec 3>&1 4>&2 # the user's output and errors, whatever is redirected later
log_file='' log_lines=0 current_phase='' phase_start=0 ticker=''

# clock SECONDS
clock() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# tell LINE prints a line for the user, over the timer of a running phase.
tell() {
	[ -z "$ticker" ] || printf '\r\033[K' >&3
	printf '%s\n' "$1" >&3
	[ -z "$log_file" ] || printf '%s\n' "$1" >>"$log_file"
}

note() { tell "    note: $1"; }

# phase TEXT [ESTIMATE]
phase() {
	stop_ticker
	current_phase=$1 phase_start=$SECONDS
	tell "==> $(clock "$SECONDS") $1${2:+ ($2)}"
	[ -n "$log_file" ] || return 0
	log_lines=$(wc -l <"$log_file")
	[ -t 3 ] || return 0
	while sleep 1 && kill -0 $$; do printf '\r    %s in this phase' "$(clock $((SECONDS - phase_start)))" >&3; done &
	ticker=$!
}

stop_ticker() {
	[ -n "$ticker" ] || return 0
	kill "$ticker" 2>/dev/null || true
	wait "$ticker" 2>/dev/null || true
	printf '\r\033[K' >&3
	ticker=
}

# start_log FILE
start_log() {
	mkdir -p "$(dirname "$1")"
	: >"$1"
	log_file=$1
	exec >>"$1" 2>&1
}

stop_log() {
	stop_ticker
	exec >&3 2>&4
	log_file=
}

# report_exit CODE explains an exit in the middle of a phase.
report_exit() {
	local file=$log_file
	stop_log
	[ "$1" != 0 ] && [ -n "$current_phase" ] || return 0
	if [ "$1" = 130 ]; then
		printf '\ninterrupted: %s\nnext:  run the same command to continue, or make down to remove the demo\n' "$current_phase" >&2
	elif [ -n "$file" ]; then
		tail -n "+$((log_lines + 1))" "$file" | tail -n 80 | sed 's/^/    /' >&2
		printf 'error: %s failed\ncause: see above; the whole log is %s\nnext:  fix the cause and run the same command, or make down to remove the demo\n' \
			"$current_phase" "$file" >&2
	fi
}
