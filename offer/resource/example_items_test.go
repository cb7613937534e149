package resource_test

import (
	"fmt"

	"github.com/meros-project/meros/offer/resource"
)

// A set names things that are not interchangeable, such as devices.
func ExampleNewItems() {
	fmt.Println(resource.New(
		resource.NewItems("tapes", "st0", "st1"),
		resource.NewScalar(resource.Disk, resource.Units(512)),
	))
	// Output: disk:512;tapes:{st0,st1} <nil>
}

// Amounts of one name are added up.
func ExampleNewQuantities() {
	disk := resource.Quantity{Name: resource.Disk, Amount: resource.Units(512)}
	fmt.Println(resource.NewQuantities(disk, disk))
	// Output: disk:1024 <nil>
}
