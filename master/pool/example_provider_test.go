package pool_test

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/master/pool"
)

// cloud is a provider whose List and Delete are left out here.
type cloud struct{ pool.Provider }

// Check makes it a Checker: a pool with wrong settings is refused before it is stored.
func (cloud) Check(_ context.Context, p pool.Pool) error {
	if region := p.Settings["region"]; region != "north" {
		return fmt.Errorf("region %q: is unknown (allowed: north)", region)
	}
	return nil
}

// Create wraps ErrRejected or ErrNoCapacity only if the key surely has no machine. The pool then
// tries another type.
func (cloud) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	if r.Type.Name != "small" {
		return pool.Machine{}, fmt.Errorf("%w: no type %q", pool.ErrRejected, r.Type.Name)
	}
	return pool.Machine{}, fmt.Errorf("%w: small is sold out", pool.ErrNoCapacity)
}

func ExampleChecker() {
	var provider pool.Provider = cloud{}
	ctx := context.Background()
	fmt.Println(provider.(pool.Checker).Check(ctx, pool.Pool{Settings: map[string]string{"region": "moon"}}))
	_, err := provider.Create(ctx, pool.Request{Key: "workers-1", Type: pool.Type{Name: "small"}})
	fmt.Println(err)
	// Output:
	// region "moon": is unknown (allowed: north)
	// no capacity: small is sold out
}

// The limits of pools, and the attributes by which constraints can choose their machines.
func Example_limits() {
	fmt.Println("pools of a cluster:", pool.MaxPools)
	fmt.Println("a pool's machines, types, bytes:", pool.MaxMachines, pool.MaxTypes, pool.MaxBytes)
	fmt.Println("default time to boot:", pool.DefaultBootTimeout)
	fmt.Println("attributes:", pool.AttributePool, pool.AttributeMachine, pool.AttributeReclaimable)
	// Output:
	// pools of a cluster: 32
	// a pool's machines, types, bytes: 2000 32 65536
	// default time to boot: 10m0s
	// attributes: meros.pool meros.machine meros.reclaimable
}
