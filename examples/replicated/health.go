package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"
)

// checkReady is the health check of Compose, which can only run a command. The image has no curl.
func checkReady(context.Context) error {
	_, port, err := net.SplitHostPort(*listen)
	if err != nil {
		return err
	}

	client := http.Client{Timeout: 5 * time.Second}
	response, err := client.Get("http://127.0.0.1:" + port + "/ready")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the node is not ready: %s", response.Status)
	}
	return nil
}
