package review

import (
	"context"

	"github.com/meros-project/meros/offer/access"
)

// TableFor returns the rules that concern a principal, for access.TermsOf.
func (c *Client) TableFor(ctx context.Context, p access.Principal) (*access.Table, error) {
	if c.cfg.Self != "" && p.Name == c.cfg.Self {
		return nil, nil
	}
	a, err := c.lookUp(ctx, about(p))
	if err != nil || a.Custom {
		return nil, err
	}
	return a.table, nil
}
