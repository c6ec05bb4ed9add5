package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// Create posts an object to a collection. An object that exists already is no error.
func (c *Client) Create(ctx context.Context, path string, object any) error {
	raw, err := json.Marshal(object)
	if err != nil {
		return fmt.Errorf("create in %s: %w", path, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+path, bytes.NewReader(raw))
	if err != nil {
		return fmt.Errorf("create in %s: %w", path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("create in %s: %w", path, err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusCreated && res.StatusCode != http.StatusConflict {
		body, _ := io.ReadAll(io.LimitReader(res.Body, 300)) // the status is cause enough
		return fmt.Errorf("create in %s: %s: %s", path, res.Status, body)
	}
	return nil
}

// Watch calls changed for each object of a collection, and again whenever one is added or
// modified. It returns with the first error, which includes the end of the watch.
func (c *Client) Watch(ctx context.Context, path string, changed func(json.RawMessage) error) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+path+"?watch=true", nil)
	if err != nil {
		return fmt.Errorf("watch %s: %w", path, err)
	}
	res, err := (&http.Client{Transport: c.http.Transport}).Do(req) // without the time limit
	if err != nil {
		return fmt.Errorf("watch %s: %w", path, err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("watch %s: %s", path, res.Status)
	}
	for events := json.NewDecoder(res.Body); ; {
		var event struct {
			Type   string
			Object json.RawMessage
		}
		if err := events.Decode(&event); err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		if event.Type == "ADDED" || event.Type == "MODIFIED" {
			if err := changed(event.Object); err != nil {
				return err
			}
		}
	}
}
