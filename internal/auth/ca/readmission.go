package ca

import (
	"os"
	"path/filepath"
)

// expelledFile has the ID of a slave that the masters have turned away. It is only a reason to ask
// them, so its loss or a wrong content does no harm.
const expelledFile = "expelled"

// A Readmission is part of a join, and asks that the host of a gone slave may become a new slave.
// A master that does not grant it, or does not know it, refuses the join and spends no token.
type Readmission struct {
	Slave  string `json:"slave"`
	Holder string `json:"holder"` // of the host's present certificate
}

// RecordExpulsion makes later starts ask for a Readmission.
func (id *Identity) RecordExpulsion(slave string) {
	id.logUnsaved(os.WriteFile(filepath.Join(id.dir, expelledFile), []byte(slave), 0o600))
}

// ForgetExpulsion follows a registration.
func (id *Identity) ForgetExpulsion() { _ = os.Remove(filepath.Join(id.dir, expelledFile)) }

// WantedReadmission returns nil unless an expulsion is recorded.
func (id *Identity) WantedReadmission() *Readmission {
	slave, _ := readFile(filepath.Join(id.dir, expelledFile))
	if len(slave) == 0 {
		return nil
	}
	return &Readmission{Slave: string(slave), Holder: SubjectOf(id.Leaf()).ID}
}

// SetGoneSlave follows a granted Readmission. Call it before the identity is shared.
func (id *Identity) SetGoneSlave(slave string) { id.goneSlave = slave }

// GoneSlave returns the ID that this process may give up for a new one, or "".
func (id *Identity) GoneSlave() string {
	if id == nil {
		return ""
	}
	return id.goneSlave
}
