package supervisor

import (
	"log/slog"

	"github.com/meros-project/meros/isolation"
)

// MaxDir is the longest Config.Dir, in bytes: a socket's path must fit 104 bytes on some systems.
const MaxDir = 80

// Config is the configuration of a Runner.
type Config struct {
	// Dir is the absolute path of the directory for the containers' files, at most MaxDir bytes. It
	// is created if it is missing. It must outlive the slave process, but not a reboot. Required.
	Dir string
	// Memory is like Dir, but on a file system in memory, where files are much cheaper to create and
	// remove. It is used instead of Dir, unless a container's spec is large, the file system is
	// nearly full, or the container has files in Dir already. Close removes it if it is empty.
	// MemoryDir returns a suitable value. Defaults to none.
	Memory string
	// FormerMemory is the Memory of an earlier run. Known containers are found there too.
	// Unknown ones are left alone, because they may be another slave's. Defaults to none.
	FormerMemory string
	// Isolation is the chain of isolators. Defaults to the process isolator alone.
	Isolation isolation.Chain
	// Ready is for how many more containers the running supervisors keep room, so that these do not
	// wait for a supervisor to start. One supervisor has room for 64. Defaults to 0, none.
	Ready int
	// Starts bounds how many containers are prepared at once. Defaults to twice the number of processors.
	Starts int
	// OutputBytes is the size at which stdout and stderr in the sandbox are renamed to stdout.1 and
	// stderr.1. A task can set its own. Defaults to DefaultOutputBytes.
	OutputBytes int64
	// OutputFiles is how many renamed files are kept of each; negative means none. A task can set
	// its own. Defaults to DefaultOutputFiles.
	OutputFiles int
	// Logger receives errors. Defaults to none.
	Logger *slog.Logger
	// Exited is notified when an isolator calls runtime.Goexit. Defaults to none.
	Exited func(error)
}

// The defaults of Config.OutputBytes, which is that of Mesos' logger, and Config.OutputFiles.
const (
	DefaultOutputBytes = 10 << 20
	DefaultOutputFiles = 1
)
