package meros

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// adviseGoneSlave adds to a node's last error how its host can return after meros gone. The node does
// not take these steps itself: a restart by systemd would then undo the operator's decision.
func (c Config) adviseGoneSlave(err error) error {
	if c.NoSlave || c.Dir == "" && c.Slave.WorkDir == "" {
		return err
	}
	meta := filepath.Join(cmp.Or(c.Slave.WorkDir, filepath.Join(c.Dir, "slave")), "meta")
	losesCertificate := c.NoMaster && c.Credentials != nil && ca.Of(c.Credentials.TLS()).BuiltIn()

	steps := "remove " + meta + ", and start it again"
	if losesCertificate {
		steps = fmt.Sprintf("remove %s and %s, and start it with a token from: meros token create --join --group slave",
			meta, c.Credentials.Files().Cert)
	}

	switch {
	case errors.Is(err, &offer.Refusal{Reason: offer.ReasonSlaveGone}):
		return fmt.Errorf("%w. It can return only as a new slave: %s", err, steps)
	case errors.Is(err, pki.ErrRevoked) && losesCertificate:
		return fmt.Errorf("%w. If it was marked gone, it must also become a new slave: %s", err, steps)
	}
	return err
}
