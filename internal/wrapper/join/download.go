package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/proxy"
)

// timeouts limits the waits of a download.
type timeouts struct {
	response   time.Duration // for the response headers
	stall      time.Duration // for the next byte
	retryDelay time.Duration // before the first attempt to resume; doubles with each attempt
}

var defaultTimeouts = timeouts{response: 20 * time.Second, stall: time.Minute, retryDelay: time.Second}

// resumeAttempts limits the consecutive attempts to resume a download. The count starts again whenever a new byte arrives.
const resumeAttempts = 6

// download reads a published file, and resumes if the connection breaks or stalls.
type download struct {
	description, url string // description names the file in errors, such as "genesis"
	safeURL          string // the URL without its credentials
	timeouts         timeouts
	client           *http.Client
	ctx              context.Context
	cancel           context.CancelFunc

	body          io.ReadCloser
	cancelRequest context.CancelCauseFunc // ends the current HTTP request
	bytesToSkip   int64                   // already received bytes that the server sends again, because it ignores Range

	offset, size   int64  // size is negative if the server does not report it
	version        string // the ETag or modification time of the first response
	failedAttempts int
	// err is why the download has failed. It is stored because a decoder that reads from the download would report the
	// failure as damaged data.
	err error
}

// openDownload starts a download. description names the file in errors.
func openDownload(ctx context.Context, description, address string, limits timeouts) (*download, error) {
	transport := proxy.Transport()
	// Transparent HTTP compression is disabled, because offsets and digests refer to the file exactly as it is published.
	transport.DisableCompression = true
	transport.ResponseHeaderTimeout = limits.response
	d := &download{
		description: description,
		url:         address,
		safeURL:     chain.Endpoint(address).String(),
		timeouts:    limits,
		client:      &http.Client{Transport: transport},
	}
	d.ctx, d.cancel = context.WithCancel(ctx)
	if err := d.request(); err != nil { //nolint:contextcheck // Read resumes requests, so the download holds the context
		d.close()
		return nil, err
	}
	return d, nil
}

// request sends a request for the rest of the file, starting at d.offset.
func (d *download) request() error {
	d.disconnect()
	ctx, cancelRequest := context.WithCancelCause(d.ctx)
	d.cancelRequest = cancelRequest
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.url, http.NoBody)
	if err != nil || !isHTTP(request.URL) {
		return fault.New(fault.Config, "the %s URL is not an HTTP or HTTPS URL", d.description).WithAdvice("use the form https://example.com/%s", d.description)
	}
	if d.offset > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	response, err := d.client.Do(request) //nolint:bodyclose // disconnect closes it
	if err != nil {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return proxy.AddBypassAdvice(fault.New(fault.Transient, "download the %s from %s: %w", d.description, d.safeURL, err), request.URL)
	}
	d.body = response.Body
	return d.checkResponse(response)
}

func isHTTP(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// checkResponse checks that a response continues the same file.
func (d *download) checkResponse(response *http.Response) error {
	version := cmp.Or(response.Header.Get("ETag"), response.Header.Get("Last-Modified"))
	version = strings.TrimPrefix(version, "W/")
	size := response.ContentLength
	var firstByte int64 // offset of the response's first byte
	switch status := response.StatusCode; {
	case status == http.StatusOK:
	case status == http.StatusPartialContent && d.offset > 0:
		var lastByte int64
		size = -1 // a server may send "*"
		_, _ = fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-%d/%d", &firstByte, &lastByte, &size)
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return fault.New(fault.Transient, "download the %s from %s: HTTP status %s", d.description, d.safeURL, response.Status).WithAdvice("check the URL")
	default:
		return fault.New(fault.Config, "download the %s from %s: HTTP status %s", d.description, d.safeURL, response.Status).WithAdvice("check the URL")
	}
	if d.offset == 0 {
		d.version, d.size = version, size
	}
	sizeChanged := size >= 0 && d.size >= 0 && size != d.size
	if version != d.version || sizeChanged || firstByte > d.offset {
		return fault.New(fault.Config, "the %s at %s was replaced during the download", d.description, d.safeURL).
			WithAdvice("use the URL of one fixed version")
	}
	d.bytesToSkip = d.offset - firstByte
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil && len(p) > 0 {
		n, err := d.receive(p)
		if n > 0 {
			d.offset += int64(n)
			d.failedAttempts = 0
			return n, nil // if the read also failed, the next read gets that error again
		}
		switch {
		case err == nil:
		case errors.Is(err, io.EOF) && d.bytesToSkip == 0 && d.offset >= d.size:
			return 0, io.EOF
		default:
			d.err = d.resume(err)
		}
	}
	return 0, d.err
}

// receive reads once from the current connection. It cancels the request if no data arrives within the stall timeout,
// and discards the bytes that the server has repeated.
func (d *download) receive(p []byte) (int, error) {
	cancelRequest := d.cancelRequest
	watchdog := time.AfterFunc(d.timeouts.stall, func() { cancelRequest(nil) })
	if d.bytesToSkip > 0 {
		p = p[:min(int64(len(p)), d.bytesToSkip)]
	}
	n, err := d.body.Read(p)
	if !watchdog.Stop() {
		err = fmt.Errorf("no data for %s", d.timeouts.stall)
	}
	if d.bytesToSkip > 0 {
		d.bytesToSkip -= int64(n)
		return 0, err
	}
	return n, err
}

// resume connects again after a failed read.
func (d *download) resume(cause error) error {
	err := error(fault.New(fault.Transient, "the download of the %s from %s stopped after %s: %w", d.description, d.safeURL, FormatSize(d.offset), cause).
		WithAdvice("check the server, or use a mirror"))
	for d.failedAttempts < resumeAttempts && fault.HasCode(err, fault.Transient) {
		select {
		case <-d.ctx.Done():
			return fault.New(fault.Transient, "download the %s from %s: %w", d.description, d.safeURL, context.Cause(d.ctx))
		case <-time.After(d.timeouts.retryDelay << d.failedAttempts):
		}
		d.failedAttempts++
		err = d.request()
		if err == nil {
			return nil
		}
	}
	return err
}

func (d *download) disconnect() {
	if d.cancelRequest != nil {
		d.cancelRequest(nil)
	}
	if d.body != nil {
		_ = d.body.Close()
	}
}

// close releases the connection. No read may be in progress.
func (d *download) close() {
	d.cancel()
	d.disconnect()
	d.client.CloseIdleConnections()
}

// FormatSize formats a number of bytes for users, such as "1.5 GiB".
func FormatSize(bytes int64) string {
	switch {
	case bytes >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	case bytes >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
	}
	return fmt.Sprintf("%.1f KiB", float64(bytes)/(1<<10))
}
