package resource_test

import (
	"errors"
	"fmt"
	"log"

	"github.com/meros-project/meros/offer/resource"
)

// A program builds resources from its own numbers, without going through their text form.
func ExampleNew() {
	half, err := resource.FromFloat(0.5)
	if err != nil {
		log.Fatal(err)
	}
	sidecar, err := resource.New(resource.NewScalar(resource.CPUs, half), resource.NewScalar(resource.Mem, resource.Units(64)))
	if err != nil {
		log.Fatal(err)
	}
	trainer, err := resource.New(resource.NewScalar(resource.CPUs, resource.Units(4)), resource.NewScalar(resource.GPUs, resource.Units(1)))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(resource.Sum(trainer, sidecar, sidecar))
	// Output: cpus:5;gpus:1;mem:128
}

// An Error has what a form needs to show beside the wrong field.
func ExampleError() {
	_, err := resource.ParseScalar("0.0001")
	if invalid, ok := errors.AsType[*resource.Error](err); ok {
		fmt.Println(invalid.Value, invalid.Want)
	}
	// Output: "0.0001" must have at most 3 decimals
}

// Roles form a tree by their slashes, not by their first letters.
func ExampleRoleAncestors() {
	fmt.Println(resource.RoleAncestors("eng/ml/training"))
	fmt.Println(resource.IsDescendant("eng/ml", "eng"), resource.IsDescendant("engine", "eng"))
	fmt.Println("a role may end in a slash:", resource.ValidateRole("eng/") == nil)
	// Output:
	// [eng/ml eng]
	// true false
	// a role may end in a slash: false
}
