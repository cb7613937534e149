package chronoscore_test

import _ "github.com/meros-project/meros/internal/testutil/fixedseed"
