package node_test

import (
	"context"
	"flag"
	"log"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/slave"
)

// repository is the path from this package to the root.
const repository = "../../../"

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(countWords, collectSignals, blockOnce, bookRoom, holdRoom, releaseRoom, checkIn, chargeCard, checkOut,
		stampCard, fillCard, bookDeposit, savings, localTime))
	if plan := os.Getenv(crashVariable); plan != "" {
		runCrashingReplica(plan)
	}
	_ = flag.Set("test.parallel", strconv.Itoa(2*runtime.NumCPU())) // the default: most tests wait for elections
	os.Exit(m.Run())
}

var countWords = task.Func("count-words", func(_ context.Context, text string) (int, error) {
	return len(strings.Fields(text)), nil
})

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
