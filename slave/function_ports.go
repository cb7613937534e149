package slave

import (
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxPortVariables is how many ports a launcher assigns at most. A task may name far more.
const maxPortVariables = 1000

// portVariables tells a function its ports. A launcher does that for a command, but a function has
// no environment that it could add to.
func portVariables(ports resource.Ranges) (env []offer.Variable) {
	var numbers []string
	for port := range ports.Values() {
		if len(numbers) == maxPortVariables {
			break
		}
		number := strconv.FormatUint(port, 10)
		env = append(env, offer.Variable{Name: "PORT" + strconv.Itoa(len(numbers)), Value: number})
		numbers = append(numbers, number)
	}
	if len(numbers) == 0 {
		return nil
	}
	return append(env, offer.Variable{Name: "PORT", Value: numbers[0]}, offer.Variable{Name: "PORTS", Value: strings.Join(numbers, ",")})
}
