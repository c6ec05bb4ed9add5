package join

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/proxy"
)

// answerTimeout is for the beginning of an answer; the rest may take long.
const answerTimeout = 20 * time.Second

// open opens a file that others publish, and returns its address as errors may show it. what
// names the file there.
func open(ctx context.Context, what, from string) (body io.ReadCloser, at string, err error) {
	at = chain.Endpoint(from).String() // without the keys that an address may have
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil || request.URL.Scheme != "http" && request.URL.Scheme != "https" || request.URL.Host == "" {
		return nil, at, fault.New(fault.Config, "the %s URL is not an HTTP or HTTPS URL", what).Hint("use the form https://example.com/%s", what)
	}
	way := proxy.Transport()
	way.ResponseHeaderTimeout = answerTimeout
	answer, err := (&http.Client{Transport: way}).Do(request)
	if err != nil {
		var wrapped *url.Error // it repeats the URL
		if errors.As(err, &wrapped) {
			err = wrapped.Err
		}
		return nil, at, proxy.Explain(fault.New(fault.Transient, "download the %s from %s: %w", what, at, err), request.URL)
	}
	if answer.StatusCode == http.StatusOK {
		return answer.Body, at, nil
	}
	_ = answer.Body.Close()
	code := fault.Config
	if answer.StatusCode >= http.StatusInternalServerError || answer.StatusCode == http.StatusTooManyRequests {
		code = fault.Transient
	}
	return nil, at, fault.New(code, "download the %s from %s: HTTP status %s", what, at, answer.Status).Hint("check the URL")
}
