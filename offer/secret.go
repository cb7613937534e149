package offer

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/textcheck"
)

// A SecretRef gives a task a secret from the cluster's store, as a variable or as a file. The task's
// description holds only the name. The slave fetches the value when it starts the task.
type SecretRef struct {
	// Name is the secret's name; see ValidateSecretName. Required.
	Name string
	// Variable is the environment variable that gets the value. Exactly one of it and Path is set.
	Variable string
	// Path is the file that gets the value, as in Volume.ContainerPath.
	Path string
	// Owner and Mode are those of the file, as in Volume.
	Owner string
	Mode  fs.FileMode
	// Ticket lets the task's slave fetch the value. The master sets it; frameworks leave it empty.
	Ticket string
}

// A SecretInfo describes a stored secret, without its value.
type SecretInfo struct {
	Name    string    `json:"name"`
	Bytes   int       `json:"bytes"`
	Updated time.Time `json:"updated"`
	// By is the principal that set it; empty for a caller without a name.
	By string `json:"by,omitempty"`
	// Key says where its encryption key is: "configured" (given to each master), "credentials" (in
	// the masters' pki directories) or "registry" (beside the value, which protects nothing).
	Key string `json:"key"`
	// Unreadable means that the master lacks that key.
	Unreadable bool `json:"unreadable,omitempty"`
}

// The limits of stored secrets. A value has at most MaxSecret bytes.
const (
	MaxSecretName  = 200 // bytes
	MaxTaskSecrets = 64  // entries in Task.Secrets
)

// ValidateSecretName checks the name of a stored secret, such as "team-a/db-password".
func ValidateSecretName(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"
	if len(name) > MaxSecretName || strings.Trim(name, letters) != "" || textcheck.Path(name, MaxPath) != "" || name[0] == '/' {
		return fmt.Errorf("secret %.80q: is not a valid name (allowed: up to %d letters, digits and ._- in parts with single slashes between them)",
			name, MaxSecretName)
	}
	return nil
}

// File returns the volume that shows value at s.Path.
func (s SecretRef) File(value Secret) Volume {
	return Volume{ContainerPath: s.Path, ReadOnly: true, Secret: value, Owner: s.Owner, Mode: s.Mode}
}

// HasInlineSecrets reports whether the task or its executor carries the value of a secret, in
// Volume.Secret or in one of Command.SecretVariables.
func (t *Task) HasInlineSecrets() bool {
	return hasInline(t.Command, t.Volumes) || t.Executor.HasInlineSecrets()
}

// HasInlineSecrets is as for a Task. It accepts nil.
func (e *Executor) HasInlineSecrets() bool { return e != nil && hasInline(e.Command, e.Volumes) }

func hasInline(c *Command, volumes []Volume) bool {
	return c != nil && len(c.SecretVariables) > 0 || slices.ContainsFunc(volumes, func(v Volume) bool { return len(v.Secret) > 0 })
}

// Redacted returns the task as it may be stored: with filler in place of inline secrets. It returns t
// itself if there are none. A slave refuses to start a task whose secrets are redacted.
func (t *Task) Redacted() *Task {
	if !t.HasInlineSecrets() {
		return t
	}
	out := *t
	out.Command, out.Volumes = redact(t.Command, t.Volumes)
	out.Executor = t.Executor.Redacted()
	return &out
}

// Redacted is as for a Task. It accepts nil.
func (e *Executor) Redacted() *Executor {
	if !e.HasInlineSecrets() {
		return e
	}
	out := *e
	out.Command, out.Volumes = redact(e.Command, e.Volumes)
	return &out
}

// redact keeps the lengths, so that a redacted task passes and fails the same size checks.
func redact(c *Command, volumes []Volume) (*Command, []Volume) {
	if c != nil && len(c.SecretVariables) > 0 {
		c = new(*c)
		c.Environment = slices.Clone(c.Environment)
		for i, v := range c.Environment {
			if slices.Contains(c.SecretVariables, v.Name) {
				c.Environment[i].Value = filler(len(v.Value))
			}
		}
	}
	volumes = slices.Clone(volumes)
	for i, v := range volumes {
		if len(v.Secret) > 0 {
			volumes[i].Secret = Secret(filler(len(v.Secret)))
		}
	}
	return c, volumes
}

func filler(n int) string {
	const unit = "\x01\x00redacted"
	return strings.Repeat(unit, n/len(unit)+1)[:n]
}

// IsRedacted reports whether s is the filler that Task.Redacted leaves.
func (s Secret) IsRedacted() bool { return len(s) > 0 && string(s) == filler(len(s)) }
