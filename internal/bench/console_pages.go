package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
)

func openPage(ctx context.Context, client *http.Client, url, accept string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", accept)
	return client.Do(request)
}

// watchPage reads a live page until ctx ends, and counts its refreshes.
func watchPage(ctx context.Context, client *http.Client, url string, refreshes *atomic.Int64) error {
	for ctx.Err() == nil {
		answer, err := openPage(ctx, client, url, "text/event-stream")
		if err == nil && answer.StatusCode != http.StatusOK {
			_ = answer.Body.Close()
			err = fmt.Errorf("%s: %s", url, answer.Status)
		}
		if err != nil && ctx.Err() == nil {
			return err
		} else if err != nil {
			break
		}
		lines := bufio.NewScanner(answer.Body)
		for lines.Buffer(nil, 1<<20); lines.Scan(); {
			if len(lines.Bytes()) == 0 {
				refreshes.Add(1)
			}
		}
		_ = answer.Body.Close()
	}
	return nil
}
