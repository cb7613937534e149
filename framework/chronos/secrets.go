package chronos

import (
	"fmt"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// A Secret gives a job's runs a secret from the cluster's store, as a variable or as a file. Its fields
// are those of offer.SecretRef.
type Secret struct {
	Name     string `json:"name"`
	Variable string `json:"variable,omitempty"`
	Path     string `json:"path,omitempty"`
	Owner    string `json:"owner,omitempty"`
	Mode     string `json:"mode,omitempty"` // in octal, such as "0440"
}

func addSecrets(t *offer.Task, secrets []Secret) *Error {
	for i, s := range secrets {
		mode, err := lenient.SecretMode(s.Mode)
		if err == nil {
			t.Secrets = append(t.Secrets, offer.SecretRef{Name: s.Name, Variable: s.Variable, Path: s.Path, Owner: s.Owner, Mode: mode})
			err = offercheck.ValidateSecrets(t)
		}
		if err != nil {
			return wrong(fmt.Sprintf("secrets[%d]", i), s.Name, err.Error())
		}
	}
	return nil
}
