package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// boardPort stays the same, so that a tab of yesterday goes on.
const boardPort = 7655

func (o *options) board() *cobra.Command {
	port, open := boardPort, true
	cmd := &cobra.Command{
		Use:   "board",
		Short: "Serve a dashboard of signatures, fault tolerance and operations",
		Long: `Serves a read-only dashboard on 127.0.0.1 until Ctrl-C, and opens it in the browser. The
nodes are queried through the API server, and only while the page is open.

The dashboard has no authentication: every user of this host can open it. It shows the
names of validators and users, and the reasons given for operations.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			l, err := listenForBoard(cmd.Context(), port, cmd.Flags().Changed("port"), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			address := "http://" + l.Addr().String()
			fmt.Fprintf(cmd.OutOrStdout(), "The board of %s/%s is at %s until Ctrl-C\n", n.Namespace, n.Name, address)
			if open {
				browse(address)
			}
			return boardOf(cmd, d, n).Serve(cmd.Context(), l)
		},
	}
	cmd.Flags().IntVar(&port, "port", port, "port on 127.0.0.1; without this flag, a free port is used if the default is in use")
	cmd.Flags().BoolVar(&open, "open", open, "open the page in the browser, if there is a display")
	return cmd
}

// boardOf is the board of a network, as a person's process sees it.
func boardOf(cmd *cobra.Command, d *step.Session, n *v1alpha1.ValidatorNetwork) *board.Board {
	quiet := *d
	quiet.LogTo(slog.New(slog.DiscardHandler)) // the board says itself what matters
	return board.New(board.Outside(&quiet), n, board.Options{Caller: callerOf(cmd)})
}

// listenForBoard takes the port or, if nobody asked for just that one, any that is free.
func listenForBoard(ctx context.Context, port int, asked bool, log io.Writer) (net.Listener, error) {
	on := func(port int) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	}
	l, err := on(port)
	if err != nil && !asked { // the error for a port in use differs between systems
		fmt.Fprintf(log, "port %d is in use, possibly by another board; using a free port\n", port)
		l, err = on(0)
	}
	if err != nil {
		return nil, fault.New(fault.Config, "cannot serve the board").Wrap(err).Hint("choose another --port, or omit the flag")
	}
	return l, nil
}

// browse opens an address in the person's browser. Without one, the address was printed.
func browse(address string) {
	command := []string{"xdg-open"}
	switch runtime.GOOS {
	case "darwin":
		command = []string{"open"}
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler"}
	default:
		if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
			return
		}
	}
	c := exec.Command(command[0], append(command[1:], address)...) //nolint:noctx // the browser stays when the board ends
	if c.Start() == nil {
		go func() { _ = c.Wait() }()
	}
}
