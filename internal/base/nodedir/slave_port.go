package nodedir

import (
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/base/osfile"
)

func slavePortFile(dir string) string { return filepath.Join(dir, "meta", "port") }

// SlavePort returns what SaveSlavePort has saved in a slave's work directory, or "".
func SlavePort(dir string) string {
	port, _ := os.ReadFile(slavePortFile(dir))
	return string(port)
}

// SaveSlavePort saves the free port that a slave has taken. It does not flush, because the port
// matters only to executors, which end with the machine.
func SaveSlavePort(dir, port string) error {
	if SlavePort(dir) == port {
		return nil
	}
	return osfile.Replace(slavePortFile(dir), osfile.ReplaceOptions{Flush: osfile.FlushNothing}, osfile.Content([]byte(port)))
}
