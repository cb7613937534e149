package console

import (
	"cmp"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer/access"
)

type poolsPage struct {
	Pools    []pool.Status
	Machines []machineRow
	Pager    pager
}

type machineRow struct {
	pool.MachineStatus
	Pool  string
	Badge badge
}

func buildPools(q *request) (any, error) {
	if err := q.check(access.ManageMasters, access.Object{}); err != nil {
		return nil, err
	}
	pools, err := q.s.src.Pools(q.Context())
	if err != nil {
		return nil, err
	}
	q.title = "Pools"
	p := &poolsPage{Pools: pools}
	tones := map[pool.State]string{pool.Busy: "good", pool.Idle: "idle", pool.Unreachable: "bad", pool.Unclaimed: "warn"}
	for _, s := range pools {
		for _, m := range s.Machines {
			p.Machines = append(p.Machines, machineRow{m, s.Pool.Name, badge{Tone: cmp.Or(tones[m.State], "busy"), Text: capital(string(m.State))}})
		}
	}
	p.Machines, p.Pager, err = paged(q, p.Machines)
	return p, err
}
