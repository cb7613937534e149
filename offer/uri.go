package offer

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/textcheck"
)

// A URI is a file that the slave fetches into the sandbox, as the task's user, before the command
// starts. Mesos: CommandInfo.URI.
type URI struct {
	// Value is an http:// or https:// URL, or file:// and an absolute path on the slave's host. The
	// slave's configuration says which addresses and paths are allowed.
	Value string
	// Extract unpacks an archive into the sandbox instead of keeping it: .tar, .tar.gz, .tgz, .tar.bz2, .tbz2, .tar.xz, .txz, .gz or .zip by its name;
	// anything else is kept as it is. Mesos' default is true; here, as everywhere, a field that is not set is false.
	Extract bool
	// Executable gives the file its executable bit. Not together with Extract.
	Executable bool
	// Cache keeps the download on the slave, for all tasks of the same user with the same Value. It
	// is never revalidated.
	Cache bool
	// OutputFile is the relative path in the sandbox; by default the last element of Value's path.
	OutputFile string
	// HostRoot is for a file:// URI what Volume.HostRoot is for a mount.
	HostRoot string `json:",omitzero"`
}

// The limits of a Command's URIs.
const (
	MaxURIs = 128  // of one Command
	MaxURI  = 4096 // bytes of a Value or an OutputFile
)

// ValidateURIs checks untrusted URIs. The error names the field, the value and what is allowed.
func ValidateURIs(uris []URI) error {
	if len(uris) > MaxURIs {
		return fmt.Errorf("uris: %d of them (allowed: at most %d)", len(uris), MaxURIs)
	}
	for i := range uris {
		if err := uris[i].validate(); err != nil {
			return fmt.Errorf("uris[%d].%w", i, err)
		}
	}
	return nil
}

func (u *URI) validate() error {
	bad := func(field, value, why string) error {
		if len(value) > 80 {
			value = value[:80] + "..."
		}
		return fmt.Errorf("%s %q: %s", field, value, why)
	}
	scheme, rest, found := strings.Cut(u.Value, "://")
	switch {
	case len(u.Value) > MaxURI:
		return bad("value", u.Value, fmt.Sprintf("has %d bytes (allowed: at most %d)", len(u.Value), MaxURI))
	case textcheck.HasControl(u.Value) || strings.Contains(u.Value, " "):
		return bad("value", u.Value, "contains a space or a control character (allowed: written as %20 and the like)")
	case !found:
		return bad("value", u.Value, "has no scheme (allowed: http://, https:// or file://)")
	case scheme != "http" && scheme != "https" && scheme != "file":
		return bad("value", u.Value, "this scheme is not fetched (allowed: http://, https:// or file://)")
	case scheme == "file" && !strings.HasPrefix(rest, "/"):
		return bad("value", u.Value, "names a host (allowed: file:// and an absolute path)")
	case scheme != "file" && (rest == "" || strings.ContainsAny(rest[:1], "/?#")):
		return bad("value", u.Value, "has no host")
	case u.Extract && u.Executable:
		return bad("executable", u.Value, "is set together with extract (allowed: one of them)")
	}
	if u.OutputFile == "" {
		path, _, _ := strings.Cut(rest, "?")
		path, _, _ = strings.Cut(path, "#")
		_, path, _ = strings.Cut(path, "/")
		if name := path[strings.LastIndexByte(path, '/')+1:]; name == "" || name == "." || name == ".." {
			return bad("value", u.Value, "ends without a file's name (allowed: a name there, or an output file)")
		}
		return nil
	}
	if why := textcheck.SandboxName(u.OutputFile, MaxURI); why != "" {
		return bad("output file", u.OutputFile, why)
	}
	return nil
}

// An Image is a container's root file system.
type Image struct {
	// Reference names an OCI image: HOST[:PORT]/NAME[:TAG][@sha256:DIGEST] in a registry,
	// layout:/DIR[:TAG] for a directory in OCI layout, or archive:/FILE[:TAG] for a tarball of one
	// or of `docker save`. The slave's configuration says which registries and paths are allowed.
	// TAG defaults to "latest", and a short name such as "nginx:1" means Docker Hub.
	Reference string
	// Pull says when the registry is asked.
	Pull PullPolicy `json:",omitzero"`
}

// MaxReference is the longest Reference, in bytes.
const MaxReference = 1024
