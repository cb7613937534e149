package image

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// Marathon sets PORT and HOST to the address at which clients reach a task. Many images use the same
// names for the address on which their server listens. In a network of its own the two differ, and
// then nothing answers. Marathon cannot see the image, so the remedy comes from here.

// keepsImagePort reports whether the image's PORT is one that the task maps, while the command's is
// only a framework's default, which repeats PORT0. Marathon marks an app's own PORT of that value.
func keepsImagePort(spec *isolation.Spec, s *runSettings) bool {
	if spec.Network != offer.NetworkBridge || spec.Command == nil {
		return false
	}

	env := spec.Command.Environment
	isDefault := lastValue(env, "PORT") == lastValue(env, "PORT0") && lastValue(env, "MARATHON_APP_SETS_PORT") == ""
	own := imageValue(s, "PORT")
	isMapped := slices.ContainsFunc(spec.Ports, func(p offer.PortMapping) bool { return strconv.Itoa(int(p.Container)) == own })
	return isDefault && isMapped
}

// noteReplacedAddress begins the task's stderr with a line for each replaced variable. The task starts
// even if that fails.
func noteReplacedAddress(spec *isolation.Spec, s *runSettings) {
	var notes strings.Builder
	for _, name := range []string{"PORT", "HOST"} {
		own, value := imageValue(s, name), outsideAddress(spec, name)
		kept := name == "PORT" && keepsImagePort(spec, s)
		if own != "" && value != "" && value != own && !kept {
			fmt.Fprintf(&notes, "meros: %s is %q instead of the image's %.100q. To keep the image's value, set %[1]s in the app's env.\n", name, value, own)
		}
	}
	if notes.Len() == 0 {
		return
	}

	// O_EXCL follows no link that is already in the sandbox.
	f, err := os.OpenFile(filepath.Join(spec.Sandbox, "stderr"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.WriteString(notes.String())
}

// outsideAddress returns the command's PORT or HOST if it holds only outside the task's network, and
// else "".
func outsideAddress(spec *isolation.Spec, name string) string {
	if spec.Network != offer.NetworkBridge || spec.Command == nil {
		return ""
	}

	value := lastValue(spec.Command.Environment, name)
	isSlaveName := name == "HOST" && value == lastValue(spec.Environment, name) // see slave.hostVariable
	isMappedPort := name == "PORT" && slices.ContainsFunc(spec.Ports, func(p offer.PortMapping) bool {
		return strconv.Itoa(int(p.Host)) == value && p.Container != p.Host
	})
	if !isSlaveName && !isMappedPort {
		return ""
	}
	return value
}

func lastValue(environment []offer.Variable, name string) string {
	for _, v := range slices.Backward(environment) {
		if v.Name == name {
			return v.Value
		}
	}
	return ""
}

func imageValue(s *runSettings, name string) string {
	for _, e := range slices.Backward(s.Env) {
		if value, found := strings.CutPrefix(e, name+"="); found {
			return value
		}
	}
	return ""
}
