package meros_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(countWords)) // in a program this is the first line of main
	os.Exit(m.Run())
}

var countWords = task.Func("count-words", func(_ context.Context, text string) (int, error) {
	return len(strings.Fields(text)), nil
}).With(task.Options{Warm: true, Concurrency: 1000})

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// A whole cluster in one process, which runs a Go function as a task.
func Example() {
	node, err := meros.New(meros.Config{}) // set Dir, Masters and SecretFile for a cluster of several
	check(err)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	check(err)
	check(node.Register("words", jobs.Serve)) // leads on one node, stands by on the others

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		fmt.Println(countWords.Call(ctx, jobs, "job-1", "to be or not to be"))
	}()
	check(node.Run(ctx))
	// Output: 6 <nil>
}

// One of three identical replicas, which makes tokens for an operator and for workers.
func ExampleCreateToken() {
	ctx := context.Background()
	node, err := meros.New(meros.Config{
		Dir:        "/var/lib/product",
		Masters:    []string{"product-0.product:5050", "product-1.product:5050", "product-2.product:5050"},
		SecretFile: "/run/secrets/cluster",
	})
	check(err)
	go func() { check(node.Run(ctx)) }()

	admin, err := meros.CreateToken(ctx, node, pki.TokenSpec{Join: true, Principal: "admin", Groups: []string{"admin", "operator"}})
	check(err)
	workers, err := meros.CreateToken(ctx, node, pki.TokenSpec{Join: true, Groups: []string{"slave"}, Uses: 100})
	check(err)
	fmt.Println(admin.Token, workers.Token)
}

// A worker, which joins with a token from CreateToken and then runs tasks.
func Example_worker() {
	node, err := meros.New(meros.Config{Dir: "/var/lib/product", Listen: "10.0.0.4:5050", NoMaster: true, Token: os.Getenv("JOIN_TOKEN")})
	check(err)
	check(node.Run(context.Background()))
}

// A program finishes its own requests before it stops the node, which those requests still need.
func ExampleNode_Run() {
	node, err := meros.New(meros.Config{Dir: "/var/lib/product"})
	check(err)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", node.Metrics())
	server := &http.Server{Addr: "127.0.0.1:8000", Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { log.Print(server.ListenAndServe()) }()

	signalled, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	nodeCtx, stopNode := context.WithCancel(context.Background())
	context.AfterFunc(signalled, func() {
		defer stopNode()
		draining, cancel := context.WithTimeout(nodeCtx, 10*time.Second)
		defer cancel()
		_ = server.Shutdown(draining) // requests that are left fail when the node stops
	})
	check(node.Run(nodeCtx))
}

// One of three nodes that share a list of masters, with Marathon and Chronos.
func ExampleNode_Register() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	creds, err := pki.Load(pki.Files{CA: "ca.pem", Cert: "node.pem", Key: "node.key"})
	check(err)
	node, err := meros.New(meros.Config{
		Dir:         "/var/lib/product",
		Listen:      "10.0.0.1:5050",
		Masters:     []string{"10.0.0.1:5050", "10.0.0.2:5050", "10.0.0.3:5050"},
		Credentials: creds,
		Slave:       slave.Config{Listen: "10.0.0.1:5051"},
	})
	check(err)
	check(node.Register("marathon", marathon.Service(marathon.Config{})))
	check(node.Register("chronos", chronos.Service(chronos.Config{})))
	check(node.Run(ctx))
}

// The API and the console in the program's own server, behind its own authentication.
func ExampleNode_Handler() {
	node, err := meros.New(meros.Config{NoSlave: true})
	check(err)
	signIn := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Staff") == "" { // stands for the program's own check
				http.Error(w, "sign in first", http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
	mux := http.NewServeMux()
	mux.Handle("/cluster/", signIn(web.TrustCallers(node.Handler())))

	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- node.Run(ctx) }()
	select {
	case <-node.Ready():
	case err := <-done:
		log.Fatal(err)
	}

	for _, staff := range []string{"", "yes"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/cluster/state", nil)
		r.Header.Set("X-Staff", staff)
		mux.ServeHTTP(w, r)
		fmt.Println(w.Code)
	}
	stop()
	check(<-done)
	// Output:
	// 401
	// 200
}

// One of three masters on Raft, and a slave, without a Node.
func Example_raft() {
	ctx := context.Background()
	elector, err := raft.New(raft.Config{
		Dir:       "/var/lib/product/master",
		Bootstrap: []election.Peer{{Address: "127.0.0.1:5050"}, {Address: "127.0.0.2:5050"}, {Address: "127.0.0.3:5050"}},
	})
	check(err)
	m, err := master.New(master.Config{Election: elector, Listen: "127.0.0.1:5050"})
	check(err)
	go func() { check(m.Run(ctx)) }()

	s, err := slave.New(slave.Config{
		Masters: []string{"127.0.0.1:5050", "127.0.0.2:5050", "127.0.0.3:5050"},
		WorkDir: "/var/lib/product/slave",
	})
	check(err)
	check(s.Run(ctx))
}

// The same parts without a Node: a master, a slave, and a framework that runs one command.
func Example_parts() {
	ctx, stop := context.WithCancel(context.Background())
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()

	dir, _ := os.MkdirTemp("", "meros-example-")
	defer os.RemoveAll(dir)
	ln, _ := net.Listen("tcp", "127.0.0.1:0")
	masters := []string{ln.Addr().String()}

	m, err := master.New(master.Config{Election: election.Standalone(), Listener: ln})
	if err != nil {
		fmt.Println(err)
		return
	}
	s, err := slave.New(slave.Config{Masters: masters, Listen: "127.0.0.1:0", WorkDir: dir, Resources: resource.Must("cpus:2;mem:256")})
	if err != nil {
		fmt.Println(err)
		return
	}
	nodes.Go(func() { _ = m.Run(ctx) })
	nodes.Go(func() { _ = s.Run(ctx) })

	launched := false
	err = framework.Run(ctx, framework.Config{Name: "example", Masters: masters}, framework.Funcs{
		OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
			if launched {
				return s.Decline(framework.IDs(offers))
			}
			launched = true
			fmt.Println("offered", offers[0].Resources)
			return s.Launch(offers[0], offer.Task{
				ID:        "t-1",
				Resources: resource.Must("cpus:1;mem:64"),
				Command:   &offer.Command{Shell: true, Value: "exit 3"},
			})
		},
		OnStatus: func(_ context.Context, s *framework.Session, st offer.Status) error {
			fmt.Println(st.TaskID, st.State)
			if st.State.Terminal() {
				fmt.Println(st.Exit)
				return s.Teardown()
			}
			return nil // acknowledges
		},
	})
	fmt.Println("ended with", err)
	// Output:
	// offered cpus:2;mem:256
	// t-1 TASK_RUNNING
	// t-1 TASK_FAILED
	// exited with status 3
	// ended with <nil>
}
