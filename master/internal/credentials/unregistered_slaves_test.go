package credentials

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func TestUnregisteredProblem(t *testing.T) {
	const lifetime = 30 * 24 * time.Hour
	now, slave := time.Now(), access.GroupSlave
	for _, c := range []struct {
		groups []string
		age    time.Duration
		ended  bool
		want   offer.Severity
	}{
		{groups: []string{slave}, age: 2 * time.Minute, want: offer.SeverityWarning},
		{groups: []string{slave, access.GroupFramework}, age: 2 * time.Minute, want: offer.SeverityInfo},
		{groups: []string{slave}, age: 30 * time.Second},
		{groups: []string{slave}, age: 25 * time.Hour},
		{groups: []string{slave}, age: 2 * time.Minute, ended: true},
		{groups: []string{slave, access.GroupMaster}, age: 2 * time.Minute},
		{groups: []string{access.GroupFramework}, age: 2 * time.Minute},
	} {
		h := ca.Holder{Subject: ca.Subject{Groups: c.groups, Lifetime: lifetime}, Expires: now.Add(lifetime - c.age), Ended: c.ended}
		p, listed := unregisteredProblem(h, now)
		assert.Equal(t, c.want, p.Severity, "%+v", c)
		assert.Equal(t, c.want != "", listed)
		if len(c.groups) > 1 {
			assert.NotContains(t, p.Advice, "revoke", "a framework may use the certificate")
		}
	}
}
