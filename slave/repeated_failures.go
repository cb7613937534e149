package slave

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/offer"
)

// repeatedFailures turns transfers that fail again and again into problems.
type repeatedFailures struct {
	transfers, pulls, fetches streak.Set
	downloads                 downloads

	reported map[string]string // messages by code; only reportChange uses it
}

// publish reports each problem that has changed, and one that has ended without a message. Failed
// pulls and fetches are only notices, because any tenant's typo causes them.
func (r *repeatedFailures) publish(connected bool, report func(offer.Problem)) {
	if !connected { // the store is behind the leader, and the masters list a slave that is away
		r.transfers.Clear()
	}
	r.reportChange(r.downloads.problem(), report)

	update := func(set *streak.Set, work string, p offer.Problem) {
		if list := set.Repeated(); len(list) > 0 {
			p.Since = list[0].Since
			p.Message = fmt.Sprintf("has failed to %s %v", work, list[0])
		}
		r.reportChange(p, report)
	}
	update(&r.transfers, "transfer a file to or from the file store", offer.Problem{Code: "slave-transfer-failing", Severity: offer.SeverityWarning,
		Advice: "Its task waits meanwhile. Check the slave's link to the leader, and the leader's link to the store."})
	update(&r.pulls, "pull an image", offer.Problem{Code: "slave-pull-failing", Severity: offer.SeverityInfo,
		Advice: "Check the image's name, and the slave's link to the registry. After a timeout, raise the slave's --image-pull-timeout."})
	update(&r.fetches, "fetch a task's URIs", offer.Problem{Code: "slave-fetch-failing", Severity: offer.SeverityInfo,
		Advice: "Check the URI, and the slave's link to its server. After a timeout, raise the slave's --fetch-timeout."})
}

func (r *repeatedFailures) reportChange(p offer.Problem, report func(offer.Problem)) {
	if p.Message == r.reported[p.Code] {
		return
	}
	if r.reported == nil {
		r.reported = map[string]string{}
	}
	r.reported[p.Code] = p.Message
	report(p)
}

// recordProvided counts the outcome of an isolator's Provide, unless the task was killed or refused.
func recordProvided(ctx context.Context, set *streak.Set, key any, err error) error {
	if _, refused := errors.AsType[*offer.Refusal](err); !refused && ctx.Err() == nil {
		set.Record(key, err)
	}
	return err
}

// watchedImages is the image isolator with its failures counted by image.
type watchedImages struct {
	*image.Isolator
	repeats *repeatedFailures
}

func (w watchedImages) Provide(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	defer w.repeats.downloads.begin(spec, fmt.Sprintf("the image %.200s", spec.Image.Reference))()
	return recordProvided(ctx, &w.repeats.pulls, spec.Image.Reference, w.Isolator.Provide(ctx, spec, plan))
}

// watchedFetcher is the fetcher with its failures counted by a task's list of URIs.
type watchedFetcher struct {
	*fetch.Isolator
	repeats *repeatedFailures
}

func (w watchedFetcher) Provide(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	key := sha256.Sum256(fmt.Append(nil, spec.Command.URIs)) // the list may be long, and hold passwords
	defer w.repeats.downloads.begin(spec, "the URIs")()
	return recordProvided(ctx, &w.repeats.fetches, key, w.Isolator.Provide(ctx, spec, plan))
}
