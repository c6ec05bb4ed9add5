package kube

import (
	"context"
	"errors"
	"io"
	"net/url"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestWhichWritesAreRepeated(t *testing.T) {
	t.Parallel()
	election, closed := apierrors.NewInternalError(errors.New("etcdserver: leader changed")), &url.Error{Op: "Patch", Err: io.EOF}
	for name, c := range map[string]struct {
		replies []error
		want    error
	}{
		"a success":                  {replies: []error{nil}},
		"brief failures":             {replies: []error{election, closed, apierrors.NewServiceUnavailable("shutting down"), nil}},
		"a failure that lasts":       {[]error{election, closed, closed, closed}, election},
		"a rejection of the repeat":  {[]error{closed, apierrors.NewBadRequest("rejected")}, closed},
		"a timeout":                  {[]error{context.DeadlineExceeded}, context.DeadlineExceeded},
		"an API server that is down": {[]error{syscall.ECONNREFUSED}, syscall.ECONNREFUSED},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sent := 0
				err := Repeat(t.Context(), func() error {
					sent++
					return Explain(c.replies[sent-1], "patch", "pods", "ns", "a")
				})
				require.ErrorIs(t, err, c.want)
				require.Len(t, c.replies, sent)
			})
		})
	}
}
