package allocator_test

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// A slave is offered only while the framework wants offers and the slave may be used.
func ExampleSuppressed() {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	a := allocator.New(allocator.Config{})
	a.Apply(now, allocator.FrameworkAdded{Framework: offer.Framework{ID: "f", Roles: []string{resource.AnyRole}}})
	a.Apply(now, allocator.SlaveAdded{Slave: offer.Slave{ID: "s", Resources: resource.Must("cpus:4;mem:1024")}})

	a.Apply(now, allocator.Suppressed{Framework: "f"})
	fmt.Println("suppressed:", len(a.Run(now, nil)))
	a.Apply(now, allocator.Revived{Framework: "f"})
	a.Apply(now, allocator.SlaveActive{Slave: "s", Active: false})
	fmt.Println("slave inactive:", len(a.Run(now, nil)))
	a.Apply(now, allocator.SlaveActive{Slave: "s", Active: true})
	a.Apply(now, allocator.Whitelist{Hosts: []string{"another-host"}})
	fmt.Println("host unlisted:", len(a.Run(now, nil)))
	a.Apply(now, allocator.Whitelist{All: true})
	fmt.Println("unrestricted:", len(a.Run(now, nil)))
	// Output:
	// suppressed: 0
	// slave inactive: 0
	// host unlisted: 0
	// unrestricted: 1
}

// The limits of an allocator's input.
func Example_limits() {
	fmt.Println("Config.Scarce:", allocator.MaxScarce)
	fmt.Println("default Config.MaxWork:", allocator.DefaultMaxWork)
	fmt.Println("Requested.Needs:", allocator.MaxNeeds)
	fmt.Println("Whitelist.Hosts:", allocator.MaxHosts)
	fmt.Println("a role's weight:", allocator.MaxWeight)
	// Output:
	// Config.Scarce: 32
	// default Config.MaxWork: 1048576
	// Requested.Needs: 16
	// Whitelist.Hosts: 1048576
	// a role's weight: 1000000
}
