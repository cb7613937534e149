package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/api/usage"
	"github.com/meros-project/meros/offer/access"
)

type usagePage struct {
	Role, First, Last string
	Partial           bool // the reader may not see all that was asked for
	Periods           []usagePeriod
	All               string // the link to the same days without a role
	Charts            []barChart
	Kinds             []string
	Roles, Days       []usageRow
	Pager             pager
}

type usagePeriod struct {
	Name, Link string
	Current    bool
}

// A usageRow is the sum of a role or of a day, with an entry for each kind of resource.
type usageRow struct {
	Name, Link string
	Hours      []string
}

type usageKind struct {
	title string
	hours func(usage.Row) float64
}

// maxUsageDays is how many of the latest days the table shows.
const maxUsageDays = 31

func buildUsage(q *request) (any, error) {
	if err := q.check(access.ViewCluster, access.Object{}); err != nil {
		return nil, err
	}
	query, err := usage.ParseQuery(q.query, q.snap.view.Summary().At)
	if err != nil {
		return nil, failf(http.StatusBadRequest, "The parameter %v.", err)
	}
	query.Total = false
	since, until := q.param("since"), q.param("until")
	p := &usagePage{Role: query.Role, First: query.First.Format(time.DateOnly), Last: query.Last.Format(time.DateOnly),
		All: link("usage", "since", since, "until", until), Partial: !usage.Visible(q.Context(), query.Role)}
	length := int(query.Last.Sub(query.First)/(24*time.Hour)) + 1
	for _, days := range []int{7, usage.DefaultDays, 90, 365} {
		n := strconv.Itoa(days)
		p.Periods = append(p.Periods, usagePeriod{n + " days", link("usage", "since", n+"d", "until", until, "role", p.Role), days == length})
	}

	rows := usage.Report(q.Context(), q.snap.view, query)
	days, roles := usage.ByDay(rows), usage.ByRole(rows)
	kinds := []usageKind{
		{"CPU hours", func(r usage.Row) float64 { return r.CPUHours }},
		{"Memory GiB-hours", func(r usage.Row) float64 { return r.MemGiBHours }},
	}
	if slices.ContainsFunc(days, func(r usage.Row) bool { return r.GPUHours > 0 }) {
		kinds = append(kinds, usageKind{"GPU hours", func(r usage.Row) float64 { return r.GPUHours }})
	}
	for _, kind := range []usageKind{
		{"GPU share hours", func(r usage.Row) float64 { return r.GPUShareHours }},
		{"Borrowed CPU hours", func(r usage.Row) float64 { return r.BorrowedCPUHours }},
	} {
		if slices.ContainsFunc(days, func(r usage.Row) bool { return kind.hours(r) > 0 }) {
			kinds = append(kinds, kind)
		}
	}
	for _, kind := range kinds {
		var bars []bar
		for _, r := range days {
			day, _ := time.Parse(time.DateOnly, r.Day) // the master wrote it
			bars = append(bars, bar{Name: r.Day, index: int(day.Sub(query.First) / (24 * time.Hour)), value: kind.hours(r)})
		}
		p.Kinds, p.Charts = append(p.Kinds, kind.title), append(p.Charts, barChartOf(kind.title, bars, length))
	}

	rowOf := func(name, link string, r usage.Row) usageRow {
		row := usageRow{Name: name, Link: link}
		for _, kind := range kinds {
			row.Hours = append(row.Hours, nonzeroDecimal(kind.hours(r)))
		}
		return row
	}
	slices.SortStableFunc(roles, func(a, b usage.Row) int { return cmp.Compare(b.CPUHours, a.CPUHours) })
	if roles, p.Pager, err = paged(q, roles); err != nil {
		return nil, err
	}
	for _, r := range roles {
		p.Roles = append(p.Roles, rowOf(r.Role, link("usage", "since", since, "until", until, "role", r.Role), r))
	}
	for _, r := range slices.Backward(days[max(len(days)-maxUsageDays, 0):]) {
		p.Days = append(p.Days, rowOf(r.Day, link("usage", "since", r.Day, "until", r.Day, "role", p.Role), r))
	}
	return p, nil
}
