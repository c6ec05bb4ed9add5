package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// defaultBoardPort is the default port of the board, Rollcall's web dashboard. The port is fixed, so that an open browser tab reconnects when
// the command is restarted.
const defaultBoardPort = 7655

func (o *globalOptions) boardCommand() *cobra.Command {
	port, open := defaultBoardPort, true
	cmd := &cobra.Command{
		Use:   "board",
		Short: "Serve a dashboard of signatures, fault tolerance and operations",
		Long: `Serves a read-only dashboard on 127.0.0.1 until Ctrl-C, and opens it in the browser. The
nodes are queried through the API server, and only while the page is open.

The dashboard has no authentication: every user of this host can open it. It shows the
names of validators and users, and the reasons given for operations.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			session, validatorNetwork, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			listener, err := listenForBoard(cmd.Context(), port, cmd.Flags().Changed("port"), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			address := "http://" + listener.Addr().String()
			fmt.Fprintf(cmd.OutOrStdout(), "The board of %s/%s is at %s until Ctrl-C\n", validatorNetwork.Namespace, validatorNetwork.Name, address)
			if open {
				openBrowser(address)
			}
			restart := remedy.Board(int(netip.MustParseAddrPort(listener.Addr().String()).Port()))
			return newBoard(cmd, session, validatorNetwork, restart).Serve(cmd.Context(), listener)
		},
	}
	cmd.Flags().IntVar(&port, "port", port, "port on 127.0.0.1; without this flag, a free port is used if the default is in use")
	cmd.Flags().BoolVar(&open, "open", open, "open the page in the browser, if there is a display")
	return cmd
}

// newBoard returns a dashboard that reads a network from outside the cluster, with the user's credentials.
func newBoard(cmd *cobra.Command, s *step.Session, n *v1alpha1.ValidatorNetwork, restart remedy.Command) *board.Board {
	quietSession := *s
	quietSession.SetLogger(slog.New(slog.DiscardHandler)) // the page shows the errors that matter
	return board.New(board.PluginSource(&quietSession), n, board.Options{Caller: callerFromFlags(cmd), RestartCommand: restart})
}

// listenForBoard listens on a loopback port. If that fails and the user has not set --port, it uses any free port.
func listenForBoard(ctx context.Context, port int, portIsExplicit bool, log io.Writer) (net.Listener, error) {
	listen := func(port int) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	}
	listener, err := listen(port)
	if err != nil && !portIsExplicit { // treat any error as "port in use", because that error differs between operating systems
		fmt.Fprintf(log, "port %d is in use, possibly by another board; using a free port\n", port)
		listener, err = listen(0)
	}
	if err != nil {
		return nil, fault.New(fault.Config, "cannot serve the board").Wrap(err).WithAdvice("choose another --port, or omit the flag")
	}
	return listener, nil
}

// openBrowser opens an address in the user's browser. It ignores failures, because the address has already been
// printed.
func openBrowser(address string) {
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
	browser := exec.Command(command[0], append(command[1:], address)...) //nolint:noctx // the browser must outlive this command
	if browser.Start() == nil {
		go func() { _ = browser.Wait() }()
	}
}
