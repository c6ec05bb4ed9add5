package cli

import (
	"bufio"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// openTerminal returns the user's side and the command's side of a pseudo-terminal.
func openTerminal(t *testing.T) (user, command *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	user = os.NewFile(uintptr(fd), "ptmx")
	t.Cleanup(func() { _ = user.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	command, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = command.Close() })
	return user, command
}

func TestOnATerminalACommandAsks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		line, answer, question string
		want                   fault.Code
	}{
		{"remove validator-1", "no", "This unstakes validator-1.", fault.Refused},
		{"remove validator-1", "yes", "This unstakes validator-1.", fault.OK},
		{"remove validator-1 --yes", "no", "", fault.OK},
		{"recover", "no", "all validators of network chain/demo", fault.Refused},
		{"roll", "no", "", fault.OK},
	} {
		user, terminal := openTerminal(t)
		fmt.Fprintln(user, c.answer)
		var j finishedJob
		err := answered(t, &j, c.line, terminal, terminal)
		require.Equal(t, c.want, fault.CodeOf(err), "%s: %v", c.line, err)
		require.Equal(t, err == nil, len(j.variables()) > 0, c.line)

		fmt.Fprint(terminal, "#")
		require.NoError(t, user.SetReadDeadline(time.Now().Add(time.Minute)))
		screen, err := bufio.NewReader(user).ReadString('#')
		require.NoError(t, err)
		require.Contains(t, screen, c.question, c.line)
	}
}
