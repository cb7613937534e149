//go:build !linux

package ports

import (
	"fmt"
	"runtime"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/offer/resource"
)

func supported() error { return fmt.Errorf("cannot list the listening sockets on %s", runtime.GOOS) }

func rootsOf(int) []proctree.ID { return nil }

type machine struct{}

func (*machine) listeners(time.Duration, resource.Ranges, []proctree.ID, int) []listener { return nil }

func holders(map[uint64]uint16, map[string][]proctree.ID) map[uint64]string { return nil }
