package backup_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
)

// A nightly check tells the operator what to do about each kind of failure. Here the place is empty.
func ExampleVerify_errors() {
	dir, err := os.MkdirTemp("", "meros-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	key, err := backup.NewKey()
	if err != nil {
		log.Fatal(err)
	}

	switch _, err := backup.Verify(context.Background(), filestore.Dir(dir), "", key); {
	case errors.Is(err, backup.ErrNotFound):
		fmt.Println("no backup has arrived: check the masters' settings")
	case errors.Is(err, backup.ErrWrongKey):
		fmt.Println("find the key that the backup was made for")
	case errors.Is(err, backup.ErrNewer):
		fmt.Println("upgrade this program")
	case errors.Is(err, backup.ErrDamaged):
		fmt.Println("make a new backup now")
	default:
		fmt.Println(err)
	}
	// Output: no backup has arrived: check the masters' settings
}
