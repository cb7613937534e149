package slave_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"

	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/isolation/image/registry"
	"github.com/meros-project/meros/slave"
)

// Check a work directory. The slave may be running.
func ExampleVerify() {
	switch v, err := slave.Verify("/var/lib/meros/slave"); {
	case errors.Is(err, fs.ErrNotExist):
		fmt.Println("there is no journal")
	case err != nil:
		fmt.Println(err) // about damage, it names the ways to recover
	default:
		fmt.Println(v.Records, "intact records in", v.Journal)
	}
}

// A function's result reaches the framework as the Data of the task's last status.
func ExampleFunc() {
	var echo slave.Func = func(_ context.Context, task slave.FuncTask) error {
		return task.SetResult(task.Data[:min(len(task.Data), function.MaxResult)])
	}
	slave.Supervise(slave.Funcs{"echo": echo}) // first in main
}

// A slave pulls private images with the credentials that docker login has stored.
func ExampleConfig_registryCredentials() {
	credentials, err := registry.DockerCredentials("/etc/meros/docker/config.json")
	if err != nil {
		log.Fatal(err)
	}
	var cfg slave.Config
	cfg.Image.Store.Credentials = credentials
	fmt.Println(cfg.Validate())
}
