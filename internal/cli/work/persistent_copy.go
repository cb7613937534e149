package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/meros-project/meros/master/client"
)

// request sends a slave a request, once, and returns a successful response.
func (inv *volumeList) request(ctx context.Context, method string, s client.Slave, path string, query url.Values, body io.Reader) (*http.Response, error) {
	node, err := inv.connect(s)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, path+"?"+query.Encode(), body)
	if err != nil {
		return nil, err
	}
	resp, err := node.RoundTrip(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if err != nil {
		return nil, fmt.Errorf("slave %s: %w", s.Hostname, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
	var said struct{ Error string }
	_ = json.Unmarshal(text, &said) // most refusals are plain text
	return nil, &client.Error{Address: "slave " + s.Hostname, Status: resp.StatusCode, Message: cmp.Or(said.Error, string(bytes.TrimSpace(text)), resp.Status)}
}
