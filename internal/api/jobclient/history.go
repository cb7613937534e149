package jobclient

import (
	"context"
	"encoding/json"
	"net/http"
)

// History returns what an open function call has stored.
func (c *Client) History(ctx context.Context, id string) (history json.RawMessage, err error) {
	err = c.do(ctx, http.MethodGet, jobPath(id)+"/history", nil, &history)
	return history, err
}
