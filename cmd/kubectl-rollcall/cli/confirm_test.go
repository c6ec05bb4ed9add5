package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func confirmFrom(ctx context.Context, in io.Reader) (bool, error) {
	cmd := &cobra.Command{}
	cmd.SetContext(ctx)
	cmd.SetIn(in)
	cmd.SetErr(io.Discard)
	return confirm(cmd, "Continue?")
}

func TestOnlyYesConfirms(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]bool{
		"yes\n": true, "yes": true, "yes\r\n": true, " Yes \n": true,
		"no\n": false, "y\n": false, "\n": false, "yes please\n": false,
	} {
		got, err := confirmFrom(t.Context(), strings.NewReader(answer))
		require.NoError(t, err, "%q", answer)
		require.Equal(t, want, got, "%q", answer)
	}
	_, err := confirmFrom(t.Context(), strings.NewReader(""))
	require.ErrorContains(t, err, "add --yes, or --dry-run")
	require.Equal(t, fault.Config, fault.CodeOf(err))
}

func TestAnInterruptEndsTheQuestion(t *testing.T) {
	t.Parallel()
	silent, keyboard := io.Pipe()
	defer func() { _ = keyboard.Close() }()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	_, err := confirmFrom(ctx, silent)
	require.ErrorIs(t, err, context.Canceled)
}
