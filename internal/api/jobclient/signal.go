package jobclient

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/framework/launcher/job"
)

// SendSignal sends a named signal to a function call, and returns when it is stored.
func (c *Client) SendSignal(ctx context.Context, id string, s job.Signal) error {
	return c.do(ctx, http.MethodPost, jobPath(id)+"/send", s, nil)
}
