package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// askBatch repeats a request to the leader's launcher until it succeeds or finds the store full.
func (c *children) askBatch(ctx context.Context, method, path string, body []byte) (full bool, err error) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		url := "http://" + c.specs[c.last.child].Listen + "/service/meros-batch/v1/" + path
		req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
		if err := errors.Join(err, c.poll(), ctx.Err()); err != nil {
			return false, err
		}
		req.Header.Set("Content-Type", "application/json")
		req.Close = true
		res, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(res.Body) // only for the error
		_ = res.Body.Close()
		switch code := res.StatusCode; {
		case code == http.StatusOK, code == http.StatusInsufficientStorage:
			return code != http.StatusOK, c.poll()
		case code/100 == 4:
			return false, fmt.Errorf("%s %s: %s", method, path, text)
		}
	}
}
