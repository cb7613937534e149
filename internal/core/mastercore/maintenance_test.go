package mastercore

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// readLists reads window=MACHINES/START/DURATION, machines=MACHINES and quota=ROLE~GUARANTEE~LIMIT.
// Machines are separated by commas, and each is HOST, @IP or HOST@IP.
func (w *world) readLists(m *message.Operate, lists map[string][]string) {
	machines := func(text string) (out []message.Machine) {
		for _, one := range split(text) {
			host, ip, _ := strings.Cut(one, "@")
			out = append(out, message.Machine{Hostname: host, IP: ip})
		}
		return out
	}
	for _, text := range lists["window"] {
		p := strings.Split(text, "/")
		start := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC).Add(w.duration(p[1]))
		m.Windows = append(m.Windows, message.Window{Machines: machines(p[0]), Start: start, Duration: w.duration(p[2])})
	}
	m.Machines = machines(strings.Join(lists["machines"], ","))
	for _, text := range lists["quota"] {
		p := append(strings.Split(text, "~"), "", "")
		guarantee, err := resource.ParseQuantities(p[1])
		require.NoError(w.t, err)
		limit, err := resource.ParseQuantities(p[2])
		require.NoError(w.t, err)
		m.Quotas = append(m.Quotas, message.Quota{Role: p[0], Guarantee: guarantee, Limit: limit})
	}
}

func showUnavailability(u offer.Unavailability) string {
	return fmt.Sprintf("unavailable at %s for %v", u.Start.Format("15:04"), u.Duration)
}

func showInverse(m *message.InverseOffers) string {
	if len(m.Rescinded) > 0 {
		return "rescind inverse " + showMany(m.Rescinded)
	}
	o := m.Offers[0]
	return fmt.Sprintf("inverse offer %s=%s %s", o.ID, o.Slave, showUnavailability(o.Unavailability))
}

func (w *world) showMaintenance() {
	for s := range w.core.View().Slaves() {
		if m := s.Maintenance; m != nil {
			fmt.Fprintf(&w.out, "%s is %s: %s down=%v", s.ID, m.Machine, showUnavailability(m.Unavailability), m.Down)
			for _, a := range m.Asked {
				fmt.Fprintf(&w.out, " %s:answered=%v,accepted=%v", a.Framework, a.Answered, a.Accepted)
			}
			w.out.WriteByte('\n')
		}
	}
}

// The stored form of a schedule must stay readable.
func TestScheduleFixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/fixtures/schedule.json")
	require.NoError(t, err)
	w := newWorld(t, Config{})
	r := w.state.Apply(registry.Entry{Reign: w.core.cfg.Reign, Commands: []registry.Command{{Key: registry.Key{1},
		Op: &registry.ChangeItems{Changes: []registry.ItemChange{{Kind: "maintenance", Key: "schedule", Value: stored}}}}}})
	require.Nil(t, r[0].Err)
	w.lead()
	a, b := message.Machine{Hostname: "a.example", IP: "192.0.2.1"}, message.Machine{IP: "2001:db8::1"}
	start := time.Date(2026, 3, 1, 4, 0, 0, 5, time.UTC)
	want := Schedule{Windows: []message.Window{{Machines: []message.Machine{a}, Start: start, Duration: time.Hour}, {Machines: []message.Machine{b}, Start: start}},
		Down: []message.Machine{a}}
	require.Equal(t, want, w.core.View().Schedule())
	require.JSONEq(t, string(stored), string(want.change().Changes[0].Value))
}

func TestScheduleMatchesSlaves(t *testing.T) {
	for _, c := range []struct {
		machine       message.Machine
		host, address string
		want          bool
	}{
		{message.Machine{Hostname: "a"}, "A", "192.0.2.1:5051", true},
		{message.Machine{Hostname: "a"}, "b", "a:5051", false},
		{message.Machine{IP: "192.0.2.1"}, "a", "192.0.2.1:5051", true},
		{message.Machine{IP: "192.0.2.1"}, "a", "192.0.2.11:5051", false},
		{message.Machine{IP: "192.0.2.1"}, "a", "a:5051", false},
		{message.Machine{IP: "2001:db8::1"}, "a", "[2001:db8::1]:5051", true},
		{message.Machine{Hostname: "a", IP: "192.0.2.1"}, "a", "192.0.2.1:5051", true},
		{message.Machine{Hostname: "a", IP: "192.0.2.1"}, "a", "192.0.2.2:5051", false},
		{message.Machine{Hostname: "a", IP: "192.0.2.1"}, "b", "192.0.2.1:5051", false},
		{message.Machine{Hostname: "a", IP: "192.0.2.1"}, "a", "a:5051", true},
		{message.Machine{Hostname: "a"}, "a", "", true},
	} {
		index := Schedule{Windows: []message.Window{{Machines: []message.Machine{c.machine}}}}.index()
		require.Equal(t, c.want, index.find(&offer.Slave{Hostname: c.host, Address: c.address}) != nil, "%+v", c)
	}
}
