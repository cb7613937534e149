package launcher

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
)

// setKeys gives the tasks that ask for it the key of their group's attempt, as an inline secret. The
// key is derived, so that members on different slaves get the same and nothing is stored.
func (l *Launcher) setKeys(e launchercore.Accept) {
	for _, r := range e.Keys {
		if l.ledger.keySeed == "" {
			l.ledger.keySeed = rand.Text()
		}
		i := slices.IndexFunc(e.Tasks, func(t offer.Task) bool { return t.ID == r.Task })
		if i < 0 {
			continue
		}
		mac := hmac.New(sha256.New, []byte(l.ledger.keySeed))
		mac.Write([]byte(r.Attempt))
		e.Tasks[i].Command = plain.Clone(e.Tasks[i].Command)
		c := e.Tasks[i].Command
		c.Environment[slices.Index(c.Environment, offer.Variable{Name: core.KeyVariable})].Value = hex.EncodeToString(mac.Sum(nil))
		c.SecretVariables = append(c.SecretVariables, core.KeyVariable)
	}
}
