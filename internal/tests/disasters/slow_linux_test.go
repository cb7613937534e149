//go:build integration

package disasters

import (
	"net"
	"os"
	"time"

	"github.com/meros-project/meros/internal/testutil/delayline"
)

var slowLink = delayline.Link{Delay: 40 * time.Millisecond, Rate: 20e6}

// slowDown puts a master's host behind a slow link for the rest of the history. All hosts share a
// namespace, so rules send that host's packets through a delay line and back.
func (w *world) slowDown(pick int) bool {
	if w.line != nil {
		return false
	}
	m := choose(w.original.masters, pick)
	host, _, _ := net.SplitHostPort(m.address)
	w.note("the link of %s has %v", m.name, slowLink)
	check(w.space.Do(func() error {
		out, err := delayline.OpenTAP("out")
		if err != nil {
			return err
		}
		back, err := delayline.OpenTAP("back")
		if err != nil {
			_ = out.Close()
			return err
		}
		w.line = delayline.Join(out, back)
		return os.WriteFile("/proc/sys/net/ipv4/conf/back/accept_local", []byte("1"), 0)
	}))
	check(w.line.Set(slowLink))
	const settings = " address 02:00:00:00:00:01 arp off txqueuelen 20000 up"
	check(w.space.IP("link set out"+settings, "link set back"+settings,
		"route add default dev out src 10.0.0.2 table 100",
		"rule add pref 100 lookup local",
		"rule add pref 10 iif lo to "+host+" lookup 100",
		"rule add pref 10 iif lo from "+host+" lookup 100",
		"rule del pref 0"))
	w.original.awaitReady(m)
	if began := time.Now(); w.original.ready(m) && time.Since(began) < 2*slowLink.Delay {
		fail(ruleSetUp, "the link of %s is not slow", m.name)
	}
	return true
}
