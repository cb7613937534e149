package offercheck

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

// ValidateSecrets checks Task.Secrets. The error names the field, the value and what is allowed.
func ValidateSecrets(t *offer.Task) error {
	switch n := len(t.Secrets); {
	case n == 0:
		return nil
	case n > offer.MaxTaskSecrets:
		return fielderr.New("secrets", "%d of them (allowed: at most %d)", n, offer.MaxTaskSecrets)
	case t.Executor != nil && t.Executor.Function == "": // a worker gets those of the task that starts it
		return fielderr.New("secrets", "%d of them in a task of a custom executor (allowed: in a command or a function)", n)
	}
	for i := range t.Secrets {
		if err := validateSecretRef(&t.Secrets[i], t, t.Secrets[:i]); err != nil {
			return fielderr.In("secrets", i, err)
		}
	}
	return nil
}

func validateSecretRef(s *offer.SecretRef, t *offer.Task, earlier []offer.SecretRef) error {
	if err := offer.ValidateSecretName(s.Name); err != nil {
		return fielderr.New("name", "%w", err)
	}
	if (s.Variable == "") == (s.Path == "") {
		return fielderr.Value("variable", "%.80q and path %.80q: exactly one must be set", s.Variable, s.Path)
	}
	if s.Path != "" {
		file := s.File(offer.Secret{0})
		if err := validateVolume(&file); err != nil {
			if e, ok := errors.AsType[*fielderr.Error](err); ok && e.Field == "containerPath" {
				e.Field = "path"
			}
			return err
		}
		if slices.ContainsFunc(t.Volumes, func(v offer.Volume) bool { return overlap(v.ContainerPath, s.Path) }) ||
			slices.ContainsFunc(earlier, func(o offer.SecretRef) bool { return o.Path != "" && overlap(o.Path, s.Path) }) {
			return fielderr.Value("path", "%.80q: overlaps a volume or another secret (allowed: a path apart from the others)", s.Path)
		}
		return nil
	}
	switch {
	case len(s.Variable) > 255 || strings.Contains(s.Variable, "=") || textcheck.HasControl(s.Variable):
		return fielderr.Value("variable", "%.80q: is not valid (allowed: up to 255 bytes without '=' and control characters)", s.Variable)
	case s.Owner != "" || s.Mode != 0:
		return fielderr.Value("variable", "%.80q: has an owner or a mode (allowed: only with a path)", s.Variable)
	case slices.ContainsFunc(earlier, func(o offer.SecretRef) bool { return o.Variable == s.Variable }),
		t.Command != nil && slices.ContainsFunc(t.Command.Environment, func(v offer.Variable) bool { return v.Name == s.Variable }):
		return fielderr.Value("variable", "%.80q: is set twice (allowed: once, by a secret or by the environment)", s.Variable)
	}
	return nil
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

func validateOwnership(v *offer.Volume) error {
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
