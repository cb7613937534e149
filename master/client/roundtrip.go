package client

import (
	"net/http"
	"strings"
	"time"
)

// RoundTrip sends one request to the leader, or to the one node of a client from Node, with c's
// credentials. Only the path and the query of its URL count.
// It is for bodies of any size, as in the file store's API, so it neither repeats the
// request nor follows a redirect, and has no timeout.
func (c *Client) RoundTrip(req *http.Request) (*http.Response, error) {
	const probe = "/filestore/leader"
	ctx, leader := req.Context(), c.leader.Load()
	if c.direct {
		leader = &knownLeader{endpoint: c.endpoints[0]}
	} else if leader == nil || time.Since(leader.seen) >= leaderTTL {
		err := c.failover(ctx, func(e endpoint) error {
			leader = &knownLeader{e, time.Now()}
			resp, err := c.send(ctx, e, http.MethodGet, probe, nil)
			if err != nil {
				return err
			}
			leader.endpoint = endpoint{resp.Request.URL.Host, strings.TrimSuffix(resp.Request.URL.EscapedPath(), probe)}
			c.leader.Store(leader)
			return resp.Body.Close()
		})
		if leader == nil || !final(err) { // a refusal is repeated as the answer to the request
			return nil, err
		}
	}
	out, err := c.newRequest(ctx, leader.endpoint, req.Method, req.URL.RequestURI(), req.Body)
	if err != nil {
		return nil, err
	}
	out.ContentLength = req.ContentLength
	for name, values := range req.Header {
		out.Header[name] = values
	}
	return c.http.Do(out)
}
