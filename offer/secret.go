package offer

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/fielderr"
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
	if len(name) > MaxSecretName || strings.Trim(name, letters) != "" || checkPath(name) != "" || name[0] == '/' {
		return fmt.Errorf("secret %.80q: is not a valid name (allowed: up to %d letters, digits and ._- in parts with single slashes between them)",
			name, MaxSecretName)
	}
	return nil
}

// ValidateSecrets checks Task.Secrets. The error names the field, the value and what is allowed.
func ValidateSecrets(t *Task) error {
	switch n := len(t.Secrets); {
	case n == 0:
		return nil
	case n > MaxTaskSecrets:
		return fielderr.New("secrets", "%d of them (allowed: at most %d)", n, MaxTaskSecrets)
	case t.Executor != nil && t.Executor.Function == "": // a worker gets those of the task that starts it
		return fielderr.New("secrets", "%d of them in a task of a custom executor (allowed: in a command or a function)", n)
	}
	for i := range t.Secrets {
		if err := t.Secrets[i].validate(t, t.Secrets[:i]); err != nil {
			return fielderr.In("secrets", i, err)
		}
	}
	return nil
}

func (s *SecretRef) validate(t *Task, earlier []SecretRef) error {
	if err := ValidateSecretName(s.Name); err != nil {
		return fielderr.New("name", "%w", err)
	}
	if (s.Variable == "") == (s.Path == "") {
		return fielderr.Value("variable", "%.80q and path %.80q: exactly one must be set", s.Variable, s.Path)
	}
	if s.Path != "" {
		file := s.File(Secret{0})
		if err := file.validate(); err != nil {
			if e, ok := errors.AsType[*fielderr.Error](err); ok && e.Field == "containerPath" {
				e.Field = "path"
			}
			return err
		}
		if slices.ContainsFunc(t.Volumes, func(v Volume) bool { return overlap(v.ContainerPath, s.Path) }) ||
			slices.ContainsFunc(earlier, func(o SecretRef) bool { return o.Path != "" && overlap(o.Path, s.Path) }) {
			return fielderr.Value("path", "%.80q: overlaps a volume or another secret (allowed: a path apart from the others)", s.Path)
		}
		return nil
	}
	switch {
	case len(s.Variable) > 255 || strings.Contains(s.Variable, "=") || hasControl(s.Variable):
		return fielderr.Value("variable", "%.80q: is not valid (allowed: up to 255 bytes without '=' and control characters)", s.Variable)
	case s.Owner != "" || s.Mode != 0:
		return fielderr.Value("variable", "%.80q: has an owner or a mode (allowed: only with a path)", s.Variable)
	case slices.ContainsFunc(earlier, func(o SecretRef) bool { return o.Variable == s.Variable }),
		t.Command != nil && slices.ContainsFunc(t.Command.Environment, func(v Variable) bool { return v.Name == s.Variable }):
		return fielderr.Value("variable", "%.80q: is set twice (allowed: once, by a secret or by the environment)", s.Variable)
	}
	return nil
}

// File returns the volume that shows value at s.Path.
func (s SecretRef) File(value Secret) Volume {
	return Volume{ContainerPath: s.Path, ReadOnly: true, Secret: value, Owner: s.Owner, Mode: s.Mode}
}

// ParseOwner reads Volume.Owner. Without a group, gid is -1.
func ParseOwner(owner string) (uid, gid int, err error) {
	user, group, hasGroup := strings.Cut(owner, ":")
	u, err := strconv.ParseUint(user, 10, 31)
	if err == nil && !hasGroup {
		return int(u), -1, nil
	}
	g, badGroup := strconv.ParseUint(group, 10, 31)
	if err != nil || badGroup != nil {
		return 0, 0, fielderr.Value("owner", "%.40q: is not valid (allowed: UID or UID:GID, as numbers)", owner)
	}
	return int(u), int(g), nil
}

func (v *Volume) validateOwnership() error {
	switch {
	case v.Owner == "" && v.Mode == 0:
		return nil
	case len(v.Secret) == 0:
		return fielderr.Value("owner", "%.40q, mode %#o: are set on a volume that is no secret (allowed: only with secret)", v.Owner, uint32(v.Mode))
	case v.Mode&^0o777 != 0:
		return fielderr.Value("mode", "%#o: is not valid (allowed: 0001 to 0777, in octal)", uint32(v.Mode))
	case v.Owner == "":
		return nil
	}
	_, _, err := ParseOwner(v.Owner)
	return err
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
