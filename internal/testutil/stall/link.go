package stall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// linkIsCut cuts the link between the node that leads masters and launcher and one other, while
// all three make calls. Every call must get its result before the link is back.
func (c *cluster) linkIsCut(ctx context.Context) ([]Figure, error) {
	const settled, length, slow = 15 * time.Second, 30 * time.Second, 5 * time.Second
	leader, err := c.arrange(ctx, true)
	if err != nil {
		return nil, err
	}
	other, third := c.others(leader)[0], c.others(leader)[1]
	standing := func(ctx context.Context) ([]offer.Problem, error) {
		var answer struct{ Problems []offer.Problem }
		err := third.get(ctx, "/problems", &answer)
		return slices.DeleteFunc(answer.Problems, func(p offer.Problem) bool { return p.Severity == offer.SeverityInfo }), err
	}
	namesLink := func(p offer.Problem) bool {
		text := p.Subject + " " + p.Message
		return p.Code == "master-unreachable" && strings.Contains(text, leader.spec.Address) && strings.Contains(text, other.spec.Address)
	}
	if c.reconnect, err = c.cfg.Cut(leader.index, other.index); err != nil {
		return nil, err
	}
	cut, l, listing := time.Now(), &load{callers: c.nodes}, make(chan error, 1)
	var listed time.Duration
	go func() {
		listing <- await(ctx, "a problem names the link", func(ctx context.Context) error {
			problems, err := standing(ctx)
			if !slices.ContainsFunc(problems, namesLink) {
				return errors.Join(err, fmt.Errorf("the problems are %+v", problems))
			}
			listed = time.Since(cut)
			return nil
		})
	}()
	for ; time.Since(cut) < length && ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
		l.call(ctx, Call{Warm: true})
	}
	if err := errors.Join(<-listing, l.verifyAll(ctx), c.heal(ctx)); err != nil {
		return nil, err
	}
	var late float64
	for _, a := range l.answers {
		if a.sent.Sub(cut) > settled && a.came.Sub(a.sent) > slow {
			late++
		}
	}
	c.cfg.Printf("listed after %.1f s; %d calls", listed.Seconds(), l.made)
	return []Figure{{LinkSlowCalls, late}, {ProblemListed, listed.Seconds()}}, await(ctx, "no problem is listed", func(ctx context.Context) error {
		problems, err := standing(ctx)
		if len(problems) > 0 {
			return fmt.Errorf("the problems are %+v", problems)
		}
		return err
	})
}
