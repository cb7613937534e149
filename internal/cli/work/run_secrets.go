package work

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// parseSecretRef reads NAME,env=VARIABLE or NAME,file=PATH[,owner=UID[:GID]][,mode=OCTAL].
func parseSecretRef(text string) (ref offer.SecretRef, err error) {
	parts := strings.Split(text, ",")
	ref.Name = parts[0]
	for _, part := range parts[1:] {
		switch key, value, _ := strings.Cut(part, "="); strings.ToLower(key) {
		case "env":
			ref.Variable = value
		case "file":
			ref.Path = value
		case "owner":
			ref.Owner = value
		case "mode":
			if ref.Mode, err = parseFileMode(value); err != nil {
				return ref, err
			}
		default:
			return ref, fmt.Errorf("option %.40q is not known (allowed: env, file, owner, mode)", key)
		}
	}
	if (ref.Variable == "") == (ref.Path == "") {
		return ref, errors.New("must be NAME,env=VARIABLE or NAME,file=PATH")
	}
	return ref, nil
}

func parseFileMode(text string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(strings.TrimPrefix(text, "0o"), 8, 9)
	if err != nil || mode == 0 {
		return 0, fmt.Errorf("mode %.20q: is not valid (allowed: 0001 to 0777, in octal)", text)
	}
	return fs.FileMode(mode), nil
}

// addSecrets gives a task the secrets of --secret.
func addSecrets(task *offer.Task, flags []string) error {
	for i, text := range flags {
		ref, err := parseSecretRef(text)
		if err == nil {
			task.Secrets = append(task.Secrets, ref)
			err = offercheck.ValidateSecrets(task)
		}
		if err != nil {
			return cmdutil.BadFlag("secret", text, strings.TrimPrefix(err.Error(), fmt.Sprintf("secrets[%d].", i)))
		}
	}
	return nil
}
