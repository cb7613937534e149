package volumes

import (
	"cmp"
	"context"
	"errors"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// Config says which Marathon has the apps. Controllers are found by their kinds.
type Config struct {
	// Marathon is its framework name. Defaults to "marathon". The cluster need not have one.
	Marathon string
	// MarathonAddress is HOST:PORT or the URL of its REST API, which receives the client's token.
	// Defaults to the address that the masters know.
	MarathonAddress string
}

// A Client operates on the volumes of one cluster. It is safe for concurrent use.
type Client struct {
	masters *client.Client
	cfg     Config
}

// New returns a client, and does not connect. Get c from meros.NewClient on a node, or from
// [client.New] elsewhere. The caller closes c.
func New(c *client.Client, cfg Config) *Client {
	cfg.Marathon = cmp.Or(cfg.Marathon, "marathon")
	return &Client{masters: c, cfg: cfg}
}

// survey asks the controllers only about one volume, unless id is empty.
func (c *Client) survey(ctx context.Context, id string) (*volumeapi.Survey, error) {
	if c.masters == nil {
		return nil, errors.New("volumes.New needs a client of the masters")
	}
	return volumeapi.TakeSurvey(ctx, c.masters, volumeapi.Query{Marathon: c.cfg.Marathon, MarathonAddress: c.cfg.MarathonAddress, Volume: id})
}
