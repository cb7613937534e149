package console

import (
	"fmt"
	"unicode/utf8"

	"github.com/meros-project/meros/offer"
)

const (
	maxNodes, maxEdges = 60, 300

	// A node is as wide as the longest name of its graph, up to maxNodeName characters.
	minNodeName, maxNodeName = 18, 80
	charWidth, nodePadding   = 8, 12
	nodeHeight               = 46
	columnGap, rowGap        = 56, 14
	graphMargin              = 4
)

// A graph shows which jobs run after which, from left to right.
type graph struct {
	Width, Height int
	NodeWidth     int
	Nodes         []*node
	Edges         []string // SVG paths
	Cut           bool     // there are more jobs or dependencies than are drawn
}

type node struct {
	Name, Link string
	Badge      badge
	Current    bool
	X, Y       int

	column int
}

// Label is the name, without its middle if it is too long: similar names tend to differ at an end.
func (n *node) Label() string {
	name := []rune(n.Name)
	if len(name) <= maxNodeName {
		return n.Name
	}
	return string(name[:maxNodeName/2]) + "…" + string(name[len(name)-maxNodeName/2+1:])
}

// graphOf draws the jobs that are connected to the seeds, or returns nil if there are none.
func graphOf(framework offer.FrameworkID, all, seeds []chronosJob, current string) *graph {
	byName, neighbours := map[string]*chronosJob{}, map[string][]string{}
	for i := range all {
		byName[all[i].Name] = &all[i]
	}
	for _, j := range all {
		for _, parent := range j.Parents {
			if byName[parent] != nil {
				neighbours[j.Name], neighbours[parent] = append(neighbours[j.Name], parent), append(neighbours[parent], j.Name)
			}
		}
	}
	g, nodes := &graph{}, map[string]*node{}
	longest := minNodeName
	top := 0 // the first row of the component that is being placed
	for _, seed := range seeds {
		if nodes[seed.Name] != nil || len(neighbours[seed.Name]) == 0 {
			continue
		}
		first := len(g.Nodes)
		for queue := []string{seed.Name}; len(queue) > 0; queue = queue[1:] {
			name := queue[0]
			if nodes[name] != nil {
				continue
			}
			if g.Cut = len(g.Nodes) == maxNodes; g.Cut {
				break
			}
			nodes[name] = &node{Name: name, Link: link("job", "framework", framework, "name", name), Badge: byName[name].Badge(), Current: name == current}
			g.Nodes, queue = append(g.Nodes, nodes[name]), append(queue, neighbours[name]...)
		}
		component := g.Nodes[first:]
		// A job stands right of its parents. The rounds are counted, so a cycle cannot hang this.
		for range component {
			for _, n := range component {
				for _, parent := range byName[n.Name].Parents {
					if p := nodes[parent]; p != nil {
						n.column = min(max(n.column, p.column+1), len(component))
					}
				}
			}
		}
		rows, height := map[int]int{}, 0
		for _, n := range component {
			n.Y = graphMargin + (top+rows[n.column])*(nodeHeight+rowGap)
			rows[n.column]++
			height = max(height, rows[n.column])
			g.Height = max(g.Height, n.Y+nodeHeight+graphMargin)
			longest = max(longest, utf8.RuneCountInString(n.Label()))
		}
		top += height
	}
	if len(g.Nodes) == 0 {
		return nil
	}

	g.NodeWidth = longest*charWidth + 2*nodePadding
	for _, n := range g.Nodes {
		n.X = graphMargin + n.column*(g.NodeWidth+columnGap)
		g.Width = max(g.Width, n.X+g.NodeWidth+graphMargin)
	}
	for _, n := range g.Nodes {
		for _, parent := range byName[n.Name].Parents {
			if p := nodes[parent]; p != nil && len(g.Edges) == maxEdges {
				g.Cut = true
			} else if p != nil {
				x, y, to := p.X+g.NodeWidth, p.Y+nodeHeight/2, n.Y+nodeHeight/2
				g.Edges = append(g.Edges, fmt.Sprintf("M%d %dC%d %d %d %d %d %dm-6-4l6 4-6 4", x, y, x+columnGap/2, y, n.X-columnGap/2, to, n.X-2, to))
			}
		}
	}
	return g
}
