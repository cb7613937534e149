package backup_test

import (
	"context"
	"fmt"
	"log"

	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
)

// Listing needs no key. If some backups are unreadable, the others come with the error.
func ExampleList() {
	all, err := backup.List(context.Background(), filestore.Dir("/mnt/backups"))
	for _, b := range all {
		fmt.Println(b.ID, b.Taken)
	}
	if err != nil {
		log.Print(err)
	}
}
