package console

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxCells bounds the heat map. In a larger fleet a cell stands for several slaves.
	maxCells = 500
	// fewCells is up to how many cells carry a name and a number.
	fewCells = 40
	// maxItems bounds the lists of reservations, attributes, labels and the like.
	maxItems = 50
)

type slavesPage struct {
	Search, State, By string
	Fleet             int
	Cells             []cell
	PerCell           int
	Few, Admin        bool
	Slaves            []slaveRow
	Pager             pager
}

// A cell of the heat map is filled as high as its slaves are used.
type cell struct {
	Link, Title, Name string
	Level, Percent    int
	Tone, Sign        string
}

type slaveRow struct {
	*mastercore.SlaveBrief
	Badges    []badge
	CPUs, Mem gauge
}

// TasksKnown is false for a slave that may not have reported to this leader, which learns of tasks only
// from their slaves.
func (r slaveRow) TasksKnown() bool {
	neverSeen := r.State == mastercore.SlaveUnreachable && r.Tasks == 0
	return r.State != mastercore.SlaveRecovering && !neverSeen
}

func rowOfSlave(s *mastercore.SlaveBrief) slaveRow {
	return slaveRow{s, slaveBadges(s), gaugeOf(resource.CPUs, s.Used.CPUs, s.Total.CPUs), gaugeOf(resource.Mem, s.Used.Mem, s.Total.Mem)}
}

// slaveBrief finds a slave by bisection: IDs count up in the order of admission.
func (q *request) slaveBrief(id offer.SlaveID) *mastercore.SlaveBrief {
	all := q.snap.usage.Slaves
	i, found := slices.BinarySearchFunc(all, id, func(s mastercore.SlaveBrief, id offer.SlaveID) int {
		return cmp.Or(len(s.ID)-len(id), cmp.Compare(s.ID, id))
	})
	if !found {
		return nil
	}
	return &all[i]
}

func buildSlaves(q *request) (any, error) {
	state, errState := q.choice("state", "active", "draining", "drained", "deactivated", "recovering", "disconnected", "unreachable", "gone")
	by, errBy := q.choice("by", resource.CPUs, resource.Mem, resource.Disk, resource.GPUs)
	if err := cmp.Or(q.check(access.ViewCluster, access.Object{}), errState, errBy); err != nil {
		return nil, err
	}
	all := q.snap.usage.Slaves
	p, words := &slavesPage{Search: q.param("q"), State: state, By: by, Fleet: len(all), Admin: q.can(access.ManageMasters, access.Object{})}, q.search()
	found := make([]*mastercore.SlaveBrief, 0, len(all))
	isWanted := func(b badge) bool { return strings.EqualFold(b.Text, state) }
	for i := range all {
		if s := &all[i]; (state == "" || slices.ContainsFunc(slaveBadges(s), isWanted)) && words.matches(s.Hostname, string(s.ID)) {
			found = append(found, s)
		}
	}
	p.PerCell, p.Few = max((len(found)+maxCells-1)/maxCells, 1), len(found) <= fewCells
	for group := range slices.Chunk(found, p.PerCell) {
		c := cellOf(group, by)
		if len(group) > 1 {
			c.Link = link("slaves", "q", clip(40, p.Search), "state", state, "by", by, "page", len(p.Cells)*p.PerCell/pageSize+1)
		}
		p.Cells = append(p.Cells, c)
	}
	var err error
	if found, p.Pager, err = paged(q, found); err != nil {
		return nil, err
	}
	for _, s := range found {
		p.Slaves = append(p.Slaves, rowOfSlave(s))
	}
	return p, nil
}

// cellOf shows the mean use of a group, and the worst state in it. Without a kind, a slave's use is
// that of its fullest resource.
func cellOf(group []*mastercore.SlaveBrief, kind string) cell {
	order := []string{good, idle, warn, bad}
	sum, worst := 0.0, badge{good, "Active"}
	for _, s := range group {
		use := 0.0
		for _, k := range [...]string{resource.CPUs, resource.Mem, resource.Disk, resource.GPUs} {
			if kind == "" || kind == k {
				used, _ := amountOf(s.Used, k)
				total, _ := amountOf(s.Total, k)
				use = max(use, percent(used.Float(), total.Float()))
			}
		}
		sum += use
		if b := slaveBadges(s)[0]; slices.Index(order, b.Tone) > slices.Index(order, worst.Tone) {
			worst = b
		}
	}
	first := group[0]
	c := cell{Link: link("slave", "id", first.ID), Name: clip(40, first.Hostname), Percent: int(math.Round(sum / float64(len(group))))}
	c.Level = (c.Percent + 9) / 10
	if len(group) > 1 {
		c.Name = fmt.Sprintf("%s to %s", first.ID, group[len(group)-1].ID)
	}
	c.Title = fmt.Sprintf("%s: %d%%", c.Name, c.Percent)
	if worst.Tone != good {
		c.Tone, c.Sign = worst.Tone, worst.Text
		c.Title += ", " + strings.ToLower(worst.Text)
	}
	return c
}

type slavePage struct {
	slaveRow
	Slave        mastercore.Slave
	Gauges       []namedGauge
	Use          useCard
	Attributes   []offer.Attribute
	Reservations []reservation
	Volumes      []reservation
	Tasks        taskList
	Holds        []mastercore.DrainHold // that the reader may see
	CanManage    bool
}

type namedGauge struct {
	Name  string
	Gauge gauge
}

// A reservation is a reserved resource or a persistent volume.
type reservation struct {
	Role, Kind, What, Principal string
	Volume                      *resource.Volume
	InUse                       bool
}

func buildSlave(q *request) (any, error) {
	id := offer.SlaveID(q.param("id"))
	if err := q.check(access.ViewCluster, access.Object{Slave: id}); err != nil {
		return nil, err
	}
	s, known := q.snap.view.Slave(id)
	brief := q.slaveBrief(id)
	if !known || brief == nil {
		return nil, failf(http.StatusNotFound, "The master knows no slave %.80q.", id)
	}
	q.title = s.Hostname
	p := &slavePage{slaveRow: rowOfSlave(brief), Slave: s, Attributes: capped(s.Attributes),
		CanManage: s.State != mastercore.SlaveGone && q.can(access.ManageSlaves, access.Object{Slave: id})}
	if s.DrainWait != nil {
		p.Holds = capped(slices.DeleteFunc(s.DrainWait.Holds, func(h mastercore.DrainHold) bool { return !q.sees(h.Framework) }))
	}
	for _, total := range capped(s.Resources.Quantities()) {
		if s.Resources.Scalar(total.Name) > 0 {
			p.Gauges = append(p.Gauges, namedGauge{total.Name, gaugeOf(total.Name, s.Used.Scalar(total.Name), total.Amount)})
		}
	}
	for _, r := range visibility.Resources(q.Context(), s.Resources).Reserved() {
		last := r.Reservations[len(r.Reservations)-1]
		row := reservation{Role: last.Role, Kind: "dynamic", Principal: last.Principal, Volume: r.Volume, What: r.Name + " " + r.Ranges.String()}
		if last.Type == resource.Static {
			row.Kind = "static"
		}
		if r.Type != resource.RangesType {
			row.What = amounts(resource.Resources{r}.Quantities())
		}
		if r.Volume == nil {
			p.Reservations = append(p.Reservations, row)
			continue
		}
		row.InUse = s.Used.ContainsAny(resource.Resources{r})
		p.Volumes = append(p.Volumes, row)
	}
	p.Reservations, p.Volumes = capped(p.Reservations), capped(p.Volumes)
	p.Use = q.measureUse(top.Query{By: top.BySlaves, Filter: top.Filter{Slave: id}})
	var err error
	p.Tasks, err = q.findTasks(func(t *mastercore.TaskBrief) bool { return t.Slave == id && !t.State.Terminal() })
	return p, err
}

func capped[S ~[]T, T any](list S) S { return list[:min(len(list), maxItems)] }
