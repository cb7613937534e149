package volumes_test

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/meros-project/meros/master/volumes"
)

// After each of these refusals no data have changed.
func Example_errors() {
	var disks *volumes.Client // from New
	advise := func(_ volumes.Result, err error) {
		switch {
		case errors.Is(err, volumes.ErrInUse):
			log.Print("set Options.Stop or Options.AllowInUse")
		case errors.Is(err, volumes.ErrLost):
			log.Print("restore the volume from a backup")
		case errors.Is(err, volumes.ErrSlaveAway):
			log.Print("wait for the slave, or mark it gone")
		case errors.Is(err, volumes.ErrNoRoom), errors.Is(err, volumes.ErrUnsuitableSlave):
			log.Print("choose another slave: ", err)
		case errors.Is(err, volumes.ErrBadArchive):
			log.Print("try another archive: ", err)
		case err != nil:
			log.Print(err)
		}
	}
	ctx := context.Background()
	advise(disks.Save(ctx, "volume-1", os.Stdout, volumes.Options{}))
	advise(disks.Move(ctx, "volume-2", "slave-7", volumes.Options{}))
	advise(disks.Restore(ctx, "volume-3", os.Stdin, volumes.Options{}))
}
