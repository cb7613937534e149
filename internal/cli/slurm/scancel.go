package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

var scancelOptions = newOptions(`account,A= batch,b clusters|cluster,M= ctld full,f hurry,H me name|jobname,n= nodelist,w= partition,p= quiet,Q
	signal,s= states|state,t= user,u= verbose,v`, "sibling=", "interactive,i qos,q= reservation,R= wckey=")

var selectingOptions = strings.Fields("account name nodelist partition states user")

var errUnmade = errors.New("the launcher has not made this member yet, or its record has expired; name the whole array")

func scancel(c *call) error {
	r := &reader{options: c.options}
	number := read(r, "signal", parseSignal)
	s, err := c.readSelection(c.args)
	filtered := len(s.users)+len(s.names)+len(s.partitions)+len(s.accounts)+len(s.states)+len(s.hosts) > 0
	switch {
	case err != nil || r.err != nil:
		return errors.Join(err, r.err)
	case slices.Contains(c.args, "") || slices.ContainsFunc(selectingOptions, func(name string) bool { return slices.Contains(r.options[name], "") }):
		return errors.New("an argument is empty, perhaps because a variable is not set")
	case len(s.refs) == 0 && !filtered:
		return errors.New("no job is named: give job ids, or select jobs with --user, --name, --state and the like")
	case slices.ContainsFunc(s.refs, func(r ref) bool { return r.step }):
		return errors.New("a step cannot be named on Meros: name the job, or end the step's srun")
	}
	cancels := number == 0 || number == sigKill
	act := func(id string) error {
		switch {
		case cancels:
			return c.jobs.Cancel(c.ctx, id)
		case r.has("full"):
			return c.jobs.SignalProcess(c.ctx, id, offer.Signal{Number: number, All: true}, nil)
		}
		return c.jobs.SignalProcess(c.ctx, id, encodeSignal(number, r.has("batch")), nil)
	}
	own := s.refs
	if cancels { // a job's token cannot do that
		own = nil
	}
	return c.connectFor(own, changeWait, func() error {
		if !filtered {
			return c.forEach(s.refs, cancels, act)
		}
		s.open, s.each = true, true
		if len(s.users)+len(s.refs) == 0 && os.Getuid() != 0 { // Slurm would let the user cancel no others
			s.users = []string{userName()}
		}
		rows, err := c.rows(s)
		if err != nil && !errors.Is(err, errNoJob) {
			return err
		}
		rows = slices.DeleteFunc(rows, func(r *row) bool { return r.Labels.User == "" }) // not from sbatch
		// Jobs that wait come first, or they would start in the room that the others leave.
		targets := targetsOf(rows, cancels)
		waiting := slices.DeleteFunc(slices.Clone(targets), func(r *row) bool { return r.state() != pending })
		started := slices.DeleteFunc(targets, func(r *row) bool { return r.state() == pending })
		return cmp.Or(changeAll(waiting, act), changeAll(started, act))
	})
}

// changeAll changes several jobs at once, so that they share the masters' commits. It returns the first
// failure, and gives up at one that is not a refusal.
func changeAll(rows []*row, change func(id string) error) (first error) {
	for some := range slices.Chunk(rows, 4) { // the client keeps as many connections
		failures := make([]error, len(some))
		var wg sync.WaitGroup
		for i, r := range some {
			wg.Go(func() { failures[i] = change(r.ID) })
		}
		wg.Wait()
		for i, err := range failures {
			if errors.Is(err, client.ErrNotFound) && some[i].Array != nil {
				err = errUnmade
			}
			if err != nil {
				first = cmp.Or(first, fmt.Errorf("job %s: %w", some[i].id(), err))
			}
			if err != nil && !isRefusal(err) {
				return first
			}
		}
	}
	return first
}

// targetsOf returns the rows to cancel or to signal. Members that the launcher has not made yet can be
// cancelled only with their array, which takes the place of its members if all open ones are selected.
func targetsOf(rows []*row, cancels bool) (targets []*row) {
	selected, arrays := map[uint64]int{}, map[uint64]*row{}
	rows = slices.DeleteFunc(rows, func(r *row) bool { return r.State.Ended() || !cancels && r.state() != running })
	for _, r := range rows {
		if selected[r.arrayNumber]++; r.Array != nil {
			arrays[r.arrayNumber] = r
		}
	}
	for number, array := range arrays {
		open := 0
		for state, n := range array.Children {
			if !state.Ended() {
				open += n
			}
		}
		if selected[number] >= open {
			targets = append(targets, array)
		} else {
			delete(arrays, number)
		}
	}
	for _, r := range rows {
		if arrays[r.arrayNumber] == nil {
			if r.Array != nil {
				r.ID += "_" + strconv.Itoa(r.indexes[0])
			}
			targets = append(targets, r)
		}
	}
	return targets
}

// forEach calls do with the launcher's ID of each job that refs name, and reports each failure. With
// lenient, a job that does not exist is none.
func (c *call) forEach(refs []ref, lenient bool, do func(id string) error) error {
	found, err := c.numbered(refs)
	if err != nil {
		return err
	}
	var failure error
	for _, r := range refs {
		ids, err := r.targets(found), error(nil)
		if len(ids) == 0 && !lenient {
			err = errNoJob
		}
		for _, id := range ids {
			if failed := do(id); errors.Is(failed, client.ErrNotFound) && r.indexes != nil {
				err = errUnmade
			} else if failed != nil && !isRefusal(failed) {
				return fmt.Errorf("job %s: %w", r.text, failed)
			} else if failed != nil {
				err = failed
			}
		}
		if err != nil {
			c.report(fmt.Errorf("job %s: %w", r.text, err))
			failure = cmdutil.ExitCode(1)
		}
	}
	return failure
}
