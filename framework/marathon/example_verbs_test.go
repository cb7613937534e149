package marathon_test

import (
	"context"
	"log"

	"github.com/meros-project/meros/framework/marathon"
)

// What each verb does. Force cancels the deployments that are in the way.
func ExampleRequest() {
	var m *marathon.Marathon // from marathon.New; it must be running, and the leader
	do := func(r marathon.Request, body string) marathon.Result {
		r.Body, r.Force = []byte(body), true
		result, err := m.Call(context.Background(), r)
		if err != nil {
			log.Print(err)
		}
		return result
	}

	// Put creates an app if need be, while Patch needs it to exist. Omitted fields stay as they are.
	do(marathon.Request{Do: marathon.Put, ID: "/web"}, `{"cmd": "serve"}`)
	do(marathon.Request{Do: marathon.Patch, ID: "/web"}, `{"instances": 3}`)
	do(marathon.Request{Do: marathon.PutAll}, `[{"id": "/a", "cmd": "a"}, {"id": "/b", "cmd": "b"}]`)
	do(marathon.Request{Do: marathon.PatchAll}, `[{"id": "/a", "mem": 256}, {"id": "/b", "mem": 256}]`)

	// Restart replaces all instances. Cancel goes back, or with Force leaves everything as it is.
	restart := do(marathon.Request{Do: marathon.Restart, ID: "/web"}, "")
	do(marathon.Request{Do: marathon.Cancel, ID: restart.Deployment}, "")
	do(marathon.Request{Do: marathon.KillInstances, ID: "/web", Host: "node7"}, "") // they are replaced
	do(marathon.Request{Do: marathon.Forgive, ID: "/web"}, "")                      // resets a backoff; 404 if nothing waits or is delayed
	do(marathon.Request{Do: marathon.Delete, ID: "/web"}, "")

	// A group is created and deleted with everything in it.
	do(marathon.Request{Do: marathon.CreateGroup}, `{"id": "/shop", "apps": [{"id": "db", "cmd": "db"}]}`)
	do(marathon.Request{Do: marathon.PutGroup, ID: "/shop"}, `{"scaleBy": 2}`)
	do(marathon.Request{Do: marathon.PatchGroup, ID: "/shop"}, `{"enforceRole": false}`) // its only field
	do(marathon.Request{Do: marathon.DeleteGroup, ID: "/shop"}, "")

	// CreatePod refuses a pod that exists, while PutPod replaces it.
	const pod = `{"id": "/pod", "containers": [{"name": "web",
		"exec": {"command": {"shell": "serve"}}, "resources": {"cpus": 1, "mem": 64}}]}`
	do(marathon.Request{Do: marathon.CreatePod}, pod)
	do(marathon.Request{Do: marathon.PutPod, ID: "/pod"}, pod)
	do(marathon.Request{Do: marathon.DeletePod, ID: "/pod"}, "")
}
