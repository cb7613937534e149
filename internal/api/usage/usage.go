// Package usage turns the leader's sums of use by role and day into reports. The HTTP API and the
// console share it, so that both show a caller the same roles.
package usage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// DefaultDays is the length of a report that does not say when it begins.
const DefaultDays = 30

// A Query selects the rows of a report.
type Query struct {
	First, Last time.Time // the starts of two UTC days, which are both included
	Role        string    // with the roles below it; empty means all
	Total       bool      // one row for each role
}

// ParseQuery reads the parameters since, until, role and total. The last day defaults to that of now.
func ParseQuery(params url.Values, now time.Time) (q Query, err error) {
	param := func(name string) string { return strings.TrimSpace(params.Get(name)) }
	bad := func(name, allowed string) (Query, error) {
		return Query{}, fmt.Errorf("%s %.60q: %s", name, param(name), allowed)
	}
	if q.Last, err = time.Parse(time.DateOnly, cmp.Or(param("until"), now.UTC().Format(time.DateOnly))); err != nil {
		return bad("until", "must be a date such as 2026-01-31")
	}
	since := cmp.Or(strings.ToLower(param("since")), strconv.Itoa(DefaultDays)+"d")
	number, inDays := strings.CutSuffix(since, "d")
	if days, err := strconv.Atoi(number); inDays && err == nil && days >= 1 && days <= mastercore.UsageDays {
		q.First = q.Last.AddDate(0, 0, 1-days)
	} else if q.First, err = time.Parse(time.DateOnly, since); err != nil {
		return bad("since", fmt.Sprintf("must be a date such as 2026-01-01, or a number of days from 1d to %dd", mastercore.UsageDays))
	}
	if q.First.After(q.Last) {
		return bad("since", "must not be after the last day, "+q.Last.Format(time.DateOnly))
	}
	if q.Role = param("role"); q.Role != "" {
		if invalid, ok := errors.AsType[*resource.Error](resource.ValidateRole(q.Role)); ok {
			return bad("role", invalid.Want)
		}
	}
	if q.Total, err = strconv.ParseBool(cmp.Or(strings.ToLower(param("total")), "false")); err != nil {
		return bad("total", "must be true or false")
	}
	return q, nil
}

// A Row is what the tasks that are directly in a role have held on a day. In a sum, the field that
// was summed over is empty.
type Row struct {
	Role         string  `json:"role"`
	Day          string  `json:"day,omitempty"`
	CPUHours     float64 `json:"cpu_hours"`
	MemGiBHours  float64 `json:"mem_gib_hours"`
	GPUHours     float64 `json:"gpu_hours"`
	DiskGiBHours float64 `json:"disk_gib_hours"`

	GPUShareHours float64 `json:"gpu_share_hours,omitempty"`
	// Borrowed hours are not among the others. Evictions counts the borrowers that were killed for room.
	BorrowedCPUHours    float64 `json:"borrowed_cpu_hours,omitempty"`
	BorrowedMemGiBHours float64 `json:"borrowed_mem_gib_hours,omitempty"`
	Evictions           int     `json:"evictions,omitempty"`
}

// Add adds the hours of another row.
func (r *Row) Add(o Row) {
	r.CPUHours += o.CPUHours
	r.MemGiBHours += o.MemGiBHours
	r.GPUHours += o.GPUHours
	r.DiskGiBHours += o.DiskGiBHours
	r.GPUShareHours += o.GPUShareHours
	r.BorrowedCPUHours += o.BorrowedCPUHours
	r.BorrowedMemGiBHours += o.BorrowedMemGiBHours
	r.Evictions += o.Evictions
}

// Report returns the rows that match q, by day and then role. It has only the roles that the caller
// may use or reserve for, unless the caller may see all frameworks.
func Report(ctx context.Context, v *mastercore.View, q Query) []Row {
	const hour, gibHour = 3600, 3600 * 1024
	shown := map[string]bool{}
	rows := []Row{}
	for _, use := range v.RoleUsage(q.First, q.Last) {
		if _, decided := shown[use.Role]; !decided {
			asked := q.Role == "" || use.Role == q.Role || resource.IsDescendant(use.Role, q.Role)
			shown[use.Role] = asked && Visible(ctx, use.Role)
		}
		if s := use.Seconds; shown[use.Role] {
			rows = append(rows, Row{use.Role, use.Day, s.CPUs / hour, s.Mem / gibHour, s.GPUs / hour, s.Disk / gibHour,
				s.GPUShares / hour, s.BorrowedCPUs / hour, s.BorrowedMem / gibHour, int(s.Evictions)})
		}
	}
	if q.Total {
		return ByRole(rows)
	}
	slices.SortFunc(rows, compare)
	return rows
}

// Visible reports whether the caller of ctx may see the use of a role, or of all if role is empty.
func Visible(ctx context.Context, role string) bool {
	if access.Can(ctx, access.ViewFramework, access.Object{}) {
		return true
	}
	o := access.Object{Role: role}
	return access.Can(ctx, access.Subscribe, o) || access.Can(ctx, access.Reserve, o)
}

func compare(a, b Row) int { return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.Role, b.Role)) }

// ByRole returns one sum for each role, by name.
func ByRole(rows []Row) []Row { return sum(rows, func(r Row) Row { return Row{Role: r.Role} }) }

// ByDay returns one sum for each day that has rows, oldest first.
func ByDay(rows []Row) []Row { return sum(rows, func(r Row) Row { return Row{Day: r.Day} }) }

func sum(rows []Row, group func(Row) Row) []Row {
	sums, index := []Row{}, map[Row]int{}
	for _, r := range rows {
		key := group(r)
		if _, ok := index[key]; !ok {
			index[key] = len(sums)
			sums = append(sums, key)
		}
		sums[index[key]].Add(r)
	}
	slices.SortFunc(sums, compare)
	return sums
}
