package mastercore

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

const (
	// The registry item that holds the last expiries, as a JSON list.
	expiriesKind, expiriesKey = "expired-frameworks", "all"
	maxExpiries               = 32
	expiryListedFor           = 7 * 24 * time.Hour
)

// An expiry is the removal of a framework by its failover timeout.
type expiry struct {
	ID      offer.FrameworkID
	Name    string
	Timeout time.Duration
	At      time.Time
}

func (f *framework) neverExpires() bool { return f.info.FailoverTimeout >= offer.NoFailoverTimeout }

func (f *framework) meantToLast() bool {
	return f.info.Capabilities.Has(offer.StandBy) || f.store != nil || f.info.FailoverTimeout >= expiryListedFor
}

// isRunCommand recognizes "meros run" of any release.
func (f *framework) isRunCommand() bool {
	return strings.HasPrefix(f.info.Name, "run ") && !f.meantToLast()
}

// absenceSeverity spares operators a warning when a user suspends a command, or closes a laptop.
func (f *framework) absenceSeverity() offer.Severity {
	if f.isRunCommand() {
		return offer.SeverityInfo
	}
	return offer.SeverityWarning
}

func loadExpiries(items *registry.Items) (list []expiry) {
	if it, ok := items.Get(expiriesKind, expiriesKey); ok {
		_ = json.Unmarshal(it.Value, &list) // they only inform
	}
	return list
}

// recordExpiry goes before the removal, which does not depend on it. It leaves out frameworks such
// as that of "meros run", which are meant to end with their process.
func (c *Core) recordExpiry(f *framework) {
	if !f.meantToLast() {
		return
	}
	others := slices.DeleteFunc(slices.Clone(c.expiries), func(e expiry) bool { return e.ID == f.info.ID })
	c.expiries = append(others[max(len(others)-maxExpiries+1, 0):], expiry{f.info.ID, f.info.Name, f.info.FailoverTimeout, c.now.UTC()})
	if value, err := json.Marshal(c.expiries); err == nil {
		change := registry.ItemChange{Kind: expiriesKind, Key: expiriesKey, Version: registry.AnyVersion, Value: value}
		c.propose(&expiryWritten{}, &registry.ChangeItems{Changes: []registry.ItemChange{change}})
	}
}

type expiryWritten struct{}

func (*expiryWritten) committed(*Core, []registry.Result) {}

// absenceAdvice says what will become of a disconnected framework.
func (v *viewData) absenceAdvice(f *framework) string {
	if f.onHold {
		return "A scheduler that runs as a task, as under Marathon, is started again after the resume. " +
			"Restart any other. Its failover timeout stands still while it is on hold."
	}
	if f.neverExpires() || f.deadline == 0 {
		return "Restart its scheduler. To delete its tasks and its state instead, run: meros teardown " + string(f.info.ID)
	}
	deadline := v.timeOf(f.deadline).UTC().Format(time.RFC3339)
	return "Restart its scheduler before " + deadline + ", when its failover timeout deletes its tasks and its state."
}

// expiryProblems are warnings until a framework of the same name runs again.
func (v *viewData) expiryProblems(add func(offer.Problem)) {
	for _, e := range v.expiries {
		if f := v.find(e.ID); f != nil && f.state == frameworkLive || v.at.Sub(e.At) > expiryListedFor {
			continue
		}
		severity := offer.SeverityWarning
		if v.hasFrameworkNamed(e.Name) {
			severity = offer.SeverityInfo
		}
		add(offer.Problem{Code: "framework-expired", Severity: severity, Kind: "framework", Subject: string(e.ID), Since: e.At,
			Message: fmt.Sprintf("(%s) was removed with its tasks and its state, because it was away for %v", e.Name, e.Timeout),
			Advice:  "Restore a snapshot, or start it and define its work again. Its volumes are kept: see meros volumes."})
	}
}

func (v *viewData) hasFrameworkNamed(name string) bool {
	for _, f := range v.frameworks.all() {
		if f.state == frameworkLive && f.info.Name == name {
			return true
		}
	}
	return false
}
