package slave

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// secretTimeout is how long a task waits for a master to hand out its secrets.
const secretTimeout = 10 * time.Minute

// secretResolver returns Spec.ResolveSecrets for a container; nil if it has no secrets.
func (s *Slave) secretResolver(spec *isolation.Spec, e *slavecore.Start) func(context.Context) (*isolation.Spec, error) {
	var refs []offer.SecretRef
	owner := cmp.Or(e.Task, e.SecretsOf)
	if owner != nil {
		refs = owner.Secrets
	}
	var settings []offer.Variable // they may hold passwords, so they too stay off the disk
	if spec.Function != "" {
		settings = s.cfg.FunctionEnvironment
	}
	if len(refs) == 0 && len(settings) == 0 && !(&offer.Task{Command: spec.Command, Volumes: spec.Volumes}).HasInlineSecrets() {
		return nil
	}
	return func(ctx context.Context) (*isolation.Spec, error) {
		if lost := redactedSecret(spec); lost != "" {
			return nil, fmt.Errorf("the inline secret for %s is gone: it was kept only in memory, and the slave or the framework "+
				"restarted before the task started; submit the task again, or use a stored secret", lost)
		}
		ctx, cancel := context.WithTimeout(ctx, secretTimeout)
		defer cancel()
		full := *spec
		full.Environment, full.Volumes = slices.Concat(settings, spec.Environment), slices.Clone(spec.Volumes)
		for _, ref := range refs {
			value, err := s.callers.review.FetchSecret(ctx, review.SecretRequest{Framework: spec.Framework, Task: owner.ID, Name: ref.Name, Ticket: ref.Ticket})
			switch {
			case err != nil:
				return nil, err
			case ref.Path != "":
				full.Volumes = append(full.Volumes, ref.File(value))
			case bytes.IndexByte(value, 0) >= 0 || !utf8.Valid(value):
				return nil, fmt.Errorf("secret %q: is not text, so it cannot be the variable %s (allowed: UTF-8 without NUL, or a file)", ref.Name, ref.Variable)
			default:
				full.Environment = append(full.Environment, offer.Variable{Name: ref.Variable, Value: string(value)})
			}
		}
		return &full, nil
	}
}

// redactedSecret names the first inline secret whose value did not survive a restart, if there is one.
func redactedSecret(spec *isolation.Spec) string {
	for _, v := range spec.Volumes {
		if v.Secret.IsRedacted() {
			return fmt.Sprintf("the file %q", v.ContainerPath)
		}
	}
	if c := spec.Command; c != nil {
		for _, v := range c.Environment {
			if slices.Contains(c.SecretVariables, v.Name) && offer.Secret(v.Value).IsRedacted() {
				return fmt.Sprintf("the variable %q", v.Name)
			}
		}
	}
	return ""
}
