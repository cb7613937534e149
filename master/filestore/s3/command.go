package s3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/procgroup"
	"github.com/meros-project/meros/internal/base/textfile"
	"github.com/meros-project/meros/offer"
)

const maxCommandOutput = 64 << 10

// CommandCredentials returns a function for Config.Credentials that runs a program, without a shell.
// The program prints up to 64 KiB of JSON, as for credential_process of the AWS command line. Errors
// quote nothing that it prints, because tenants see them.
func CommandCredentials(program string, args ...string) func(context.Context) (Credentials, error) {
	args = slices.Clone(args)
	return func(ctx context.Context) (Credentials, error) {
		var out commandOutput
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Stdout = &out
		procgroup.Detach(cmd)
		cmd.Cancel = func() error { return procgroup.Kill(cmd.Process) }
		cmd.WaitDelay = time.Second // a process that it has started may hold the pipe
		var keys Credentials
		err := cmd.Run()
		switch {
		case len(out) > maxCommandOutput:
			err = fmt.Errorf("its output is too long (allowed: %d KiB)", maxCommandOutput>>10)
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case err == nil, errors.Is(err, exec.ErrWaitDelay):
			keys, err = parseCredentials(out)
		}
		if err != nil {
			return Credentials{}, fmt.Errorf("run %s: %w", program, err)
		}
		return keys, nil
	}
}

// A commandOutput discards further writes once it exceeds maxCommandOutput.
type commandOutput []byte

func (o *commandOutput) Write(p []byte) (int, error) {
	if len(*o) <= maxCommandOutput {
		*o = append(*o, p...)
	}
	return len(p), nil
}

func parseCredentials(text []byte) (Credentials, error) {
	var doc struct {
		Version                                                float64
		AccessKeyID, SecretAccessKey, SessionToken, Expiration string
	}
	err := json.Unmarshal(textfile.Decode(text), &doc)
	keys := Credentials{AccessKey: doc.AccessKeyID, SecretKey: offer.Secret(doc.SecretAccessKey), SessionToken: offer.Secret(doc.SessionToken)}
	if err != nil || doc.Version != 1 || !keys.complete() {
		return Credentials{}, errors.New(`its output is malformed (allowed: JSON with "Version": 1, "AccessKeyId" and "SecretAccessKey")`)
	}
	if doc.Expiration != "" {
		if keys.Expires, err = time.Parse(time.RFC3339, doc.Expiration); err != nil {
			return Credentials{}, errors.New("its Expiration is malformed (allowed: a time such as 2027-01-31T08:00:00Z)")
		}
	}
	return keys, nil
}
