// Package reclaim reads the notice with which a cloud announces that it will take the machine back.
package reclaim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/textfile"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/slave/internal/duty"
)

const (
	reclaimPoll = time.Second
	// reclaimLead is how long before its time a notice takes effect, at most.
	reclaimLead = 3 * time.Minute
	maxNotice   = 4 << 10
)

// ValidAddress reports whether address is empty, an absolute path, or an http or https URL.
func ValidAddress(address string) bool {
	u, err := url.Parse(address)
	return address == "" || filepath.IsAbs(address) || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// Watch passes changes of the notice at address to the core until ctx ends. Without one it returns.
func Watch(ctx context.Context, address string, log *slog.Logger, report duty.Reporter) {
	source := noticeSource{address: address, client: httpclient.New(httpclient.Options{Timeout: 3 * time.Second})}
	var failures transport.Complaint
	var known time.Time
	for ; source.address != "" && ctx.Err() == nil; retry.Sleep(ctx, reclaimPoll) {
		at, err := source.read(ctx)
		if err != nil {
			if ctx.Err() == nil {
				failures.Failed(log, "failed to read the reclaim notice; will retry", err.Error())
			}
			continue
		}
		failures.Over()
		if time.Until(at) > reclaimLead {
			at = time.Time{}
		}
		if !at.Equal(known) {
			known = at
			report(slavecore.Reclaim{Left: time.Until(at), Withdrawn: at.IsZero()})
		}
	}
}

type noticeSource struct {
	address string
	client  *http.Client
	token   string // of EC2's metadata service, version 2
}

// read returns the time in the notice, or zero if there is no notice.
func (n *noticeSource) read(ctx context.Context) (time.Time, error) {
	text, err := n.fetch(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, nil
	} else if err != nil {
		return time.Time{}, err
	}
	return parseNotice(text)
}

func parseNotice(text []byte) (time.Time, error) {
	var notice struct{ Time time.Time }
	if json.Unmarshal(textfile.Decode(text), &notice) != nil || notice.Time.IsZero() {
		return time.Time{}, fmt.Errorf(`the notice is %.80q (allowed: JSON such as {"time": "2027-01-31T08:00:00Z"})`, text)
	}
	return notice.Time, nil
}

func (n *noticeSource) fetch(ctx context.Context) ([]byte, error) {
	if filepath.IsAbs(n.address) {
		f, err := os.Open(n.address)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(io.LimitReader(f, maxNotice))
	}
	const tokenHeader = "X-Aws-Ec2-Metadata-Token"
	status, text, err := n.request(ctx, http.MethodGet, n.address, tokenHeader, n.token)
	if status == http.StatusUnauthorized {
		u, _ := url.Parse(n.address) // Validate has checked it
		u.Path, u.RawQuery = "/latest/api/token", ""
		if granted, token, _ := n.request(ctx, http.MethodPut, u.String(), tokenHeader+"-Ttl-Seconds", "21600"); granted == http.StatusOK {
			n.token = string(bytes.TrimSpace(token))
			status, text, err = n.request(ctx, http.MethodGet, n.address, tokenHeader, n.token)
		}
	}
	switch {
	case status == http.StatusNotFound:
		return nil, fs.ErrNotExist
	case err == nil && status != http.StatusOK:
		err = fmt.Errorf("GET %s: status %d", n.address, status)
	}
	return text, err
}

func (n *noticeSource) request(ctx context.Context, method, address, header, value string) (status int, body []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return 0, nil, err
	}
	if value != "" {
		r.Header.Set(header, value)
	}
	answer, err := n.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()
	body, err = io.ReadAll(io.LimitReader(answer.Body, maxNotice))
	return answer.StatusCode, body, err
}
