package framework

import (
	"context"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const listVolumesAgain = 2 * time.Second

// volumeQueries are the unanswered calls of ListVolumes. Only handlers use them.
type volumeQueries struct {
	serial uint64
	open   []*volumeQuery
}

type volumeQuery struct {
	request message.ListVolumes // for the next page
	list    offer.VolumeList
	done    func(offer.VolumeList, error)
	stop    func() // of the timer that repeats the request
}

// ListVolumes asks the master which persistent volumes exist, since a framework's own records can be
// old or lost. It calls done once, as a handler, unless the session ends first. The question is
// repeated until a master answers, so the error is always nil.
func (s *Session) ListVolumes(query offer.VolumeQuery, done func(offer.VolumeList, error)) {
	query = plain.Clone(query)
	s.After(0, func(context.Context, *Session) error {
		s.volumes.serial++
		q := &volumeQuery{request: message.ListVolumes{Serial: s.volumes.serial, VolumeQuery: query}, done: done}
		s.volumes.open = append(s.volumes.open, q)
		q.ask(s)
		return nil
	})
}

func (q *volumeQuery) ask(s *Session) {
	q.stop = s.After(listVolumesAgain, func(context.Context, *Session) error {
		q.ask(s)
		return nil
	})
	_ = s.call(new(q.request)) // it fails only once the session has ended
}

func (all *volumeQueries) handlePage(s *Session, page *message.VolumePage) {
	i := slices.IndexFunc(all.open, func(q *volumeQuery) bool { return q.request.Serial == page.Serial && q.request.From == page.From })
	if i < 0 {
		return
	}
	q := all.open[i]
	q.stop()
	q.list.Volumes = append(q.list.Volumes, page.Volumes...)
	q.list.Complete = append(q.list.Complete, page.Complete...)
	q.list.Gone = append(q.list.Gone, page.Gone...)
	q.list.TakenDown = append(q.list.TakenDown, page.TakenDown...)
	q.list.Unscheduled = append(q.list.Unscheduled, page.Unscheduled...)
	q.list.Settling = q.list.Settling || page.Settling
	if page.Next != 0 {
		q.request.From = page.Next
		q.ask(s)
		return
	}
	all.open = slices.Delete(all.open, i, i+1)
	q.done(q.list, nil)
}
