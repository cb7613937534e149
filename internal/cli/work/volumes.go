package work

import (
	"fmt"
	"os"
	"strings"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// parseVolume reads KIND:WHAT=PATH[,ro][,owner=UID[:GID]][,mode=OCTAL]. A file's name may have a '=', a path in a container may not here.
func parseVolume(text string) (offer.Volume, error) {
	var v offer.Volume
	rest, readOnly := text, false
	for {
		before, option, found := strings.CutLast(rest, ",")
		if !found {
			break
		} else if owner, ok := strings.CutPrefix(option, "owner="); ok {
			v.Owner = owner
		} else if mode, ok := strings.CutPrefix(option, "mode="); ok {
			var err error
			if v.Mode, err = parseFileMode(mode); err != nil {
				return v, cmdutil.BadFlag("volume", text, err.Error())
			}
		} else if option == "ro" {
			readOnly = true
		} else {
			break
		}
		rest = before
	}
	kind, rest, found := strings.Cut(rest, ":")
	what, containerPath, hasPath := strings.CutLast(rest, "=")
	if !found || !hasPath || what == "" {
		return v, cmdutil.BadFlag("volume", text, "must be KIND:WHAT=PATH, as in host:/srv/data=/data, sandbox:cache=/var/cache or secret:key.pem=/etc/app/key.pem")
	}
	v.ContainerPath, v.ReadOnly = containerPath, readOnly
	switch kind {
	case "host":
		v.HostPath = what
	case "sandbox":
		v.SandboxPath = what
	case "secret":
		content, err := cmdutil.ReadSecret(os.Open(what))
		if err != nil {
			return v, cmdutil.BadFlag("volume", text, err.Error())
		}
		v.Secret = content
	default:
		return v, cmdutil.BadFlag("volume", text, "must begin with host:, sandbox: or secret:")
	}
	return v, nil
}

// room is what the command sees beside its root folder and its sandbox.
func (f *runFlags) room(task *offer.Task) error {
	switch f.network {
	case "", "host":
	case "none":
		task.Network = offer.NetworkNone
	case "bridge":
		task.Network = offer.NetworkBridge
	default:
		return cmdutil.BadFlag("network", f.network, "must be host, none or bridge")
	}
	if err := offercheck.ValidateHostname(f.hostname); err != nil {
		return cmdutil.BadFlag("hostname", f.hostname, "must be labels of 1 to 63 letters, digits and inner dashes with dots between them, of at most 64 bytes together")
	}
	task.Hostname = f.hostname
	for _, text := range f.volumes {
		v, err := parseVolume(text)
		if err != nil {
			return err
		}
		task.Volumes = append(task.Volumes, v)
		if err := offercheck.ValidateContainer(nil, task.Network, task.Volumes); err != nil {
			why := err.Error()
			if at := fmt.Sprintf("volumes[%d].", len(task.Volumes)-1); strings.HasPrefix(why, at) {
				why = why[len(at):]
			}
			return cmdutil.BadFlag("volume", text, why)
		}
	}
	return nil
}
