//go:build linux

package volumes_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// Back up the volumes of an app.
func Example() {
	ctx := context.Background()
	cluster, stop := startDatabase(ctx)
	defer stop()
	dir, err := os.MkdirTemp("", "backups")
	check(err)
	defer os.RemoveAll(dir)

	disks := volumes.New(cluster, volumes.Config{})
	inventory, err := disks.List(ctx)
	check(err)
	for _, silent := range inventory.Unanswered {
		log.Print("volumes may be missing: ", silent.Err)
	}

	owned := inventory.Of("/db")
	for _, v := range owned {
		check(save(ctx, disks, v.ID, filepath.Join(dir, v.ID+".tar")))
		fmt.Println("saved", v.Path, "of", v.Owner)
	}
	if len(inventory.Unanswered) > 0 {
		log.Fatal("the backup may be incomplete")
	}
	if len(owned) == 0 {
		log.Fatal("found no volumes of /db; check Config.Marathon")
	}
	// Output: saved data of /db
}

// Replace a volume's data with a backup. What the app has written since the backup is replaced too.
func ExampleClient_Restore() {
	ctx := context.Background()
	cluster, stop := startDatabase(ctx)
	defer stop()
	dir, err := os.MkdirTemp("", "backups")
	check(err)
	defer os.RemoveAll(dir)
	disks := volumes.New(cluster, volumes.Config{})
	id, name := earlierBackup(ctx, disks, dir)

	backup, err := os.Open(name)
	check(err)
	defer backup.Close()
	_, err = disks.Restore(ctx, id, backup, volumes.Options{Confirm: func(step volumes.Step) error {
		fmt.Println("replacing", step.Volume.Path, "of", step.Volume.Owner)
		return nil // an error would change nothing
	}})
	check(err)
	// Output: replacing data of /db
}

// earlierBackup stands for last night's backup of /db. It returns the volume's ID and the file.
func earlierBackup(ctx context.Context, disks *volumes.Client, dir string) (id, name string) {
	inventory, err := disks.List(ctx)
	check(err)
	id = inventory.Of("/db")[0].ID
	name = filepath.Join(dir, id+".tar")
	check(save(ctx, disks, id, name))
	return id, name
}

// save replaces the previous backup only once the new one is whole.
func save(ctx context.Context, disks *volumes.Client, id, name string) error {
	f, err := os.CreateTemp(filepath.Dir(name), "partial-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())

	_, err = disks.Save(ctx, id, f, volumes.Options{Stop: true})
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}

// startDatabase runs a node with Marathon and the app /db. slave.Supervise comes first in main.
func startDatabase(ctx context.Context) (cluster *client.Client, stop func()) {
	node, err := meros.New(meros.Config{Slave: slave.Config{Isolators: []string{"process"}}})
	check(err)
	roles := framework.Config{Roles: []string{"db"}} // a volume needs a role other than *
	check(node.Register("marathon", marathon.Service(marathon.Config{Framework: roles})))

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { check(node.Run(ctx)) })
	<-node.Ready()
	cluster, err = meros.NewClient(node)
	check(err)

	app := spec.NewApp("/db")
	app.Cmd = "date >>data/starts; exec sleep 3600"
	app.CPUs = resource.Units(1) / 10
	app.Container = &spec.Container{Type: "MESOS", Volumes: []spec.Volume{
		{ContainerPath: "data", Mode: "RW", Persistent: &spec.Persistent{Type: "root", Size: 8, OnLoss: "wait"}},
	}}
	apps := marathon.NewClient(cluster, "marathon")
	change, err := apps.Put(ctx, app, false)
	check(err)
	check(apps.Wait(ctx, change))

	return cluster, func() {
		cluster.Close()
		cancel()
		running.Wait()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
