package offer_test

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

func ExampleSecret() {
	v := offer.Volume{ContainerPath: "/etc/app/key", Secret: offer.Secret("hunter2")}
	fmt.Println(v)
	fmt.Printf("%+v %#v %s %q %x\n", v.Secret, v.Secret, v.Secret, v.Secret, v.Secret)
	// Output:
	// {/etc/app/key false      (7 bytes)  ----------}
	// (7 bytes) (7 bytes) (7 bytes) (7 bytes) (7 bytes)
}
