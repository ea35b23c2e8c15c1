//go:build linux

package bpf

import (
	"testing"

	"github.com/cilium/ebpf/asm"
)

// edge leads from one instruction to another. Offsets count raw instructions.
type edge struct {
	to     asm.RawInstructionOffset
	isJump bool // the instruction is a jump, also if the edge is its way not taken
}

// controlFlow returns the edges of each instruction, in the order in which the verifier follows
// them, and the first instruction of each function.
func controlFlow(code asm.Instructions) (edges map[asm.RawInstructionOffset][]edge, starts []asm.RawInstructionOffset) {
	edges = map[asm.RawInstructionOffset][]edge{}
	for it := code.Iterate(); it.Next(); {
		at, ins := it.Offset, it.Ins
		if at == 0 || ins.Symbol() != "" {
			starts = append(starts, at)
		}
		next := at + asm.RawInstructionOffset(ins.Size()/asm.InstructionSize)
		target := asm.RawInstructionOffset(int(next) + int(ins.Offset))
		switch op := ins.OpCode.JumpOp(); {
		case !ins.OpCode.Class().IsJump() || op == asm.Call:
			edges[at] = []edge{{next, false}}
		case op == asm.Ja:
			edges[at] = []edge{{target, true}}
		case op != asm.Exit:
			edges[at] = []edge{{next, true}, {target, true}}
		}
	}
	return edges, starts
}

// The verifier of Linux 6.1 searches the control flow depth first, and refuses a loop whose last
// edge does not leave a jump ("back-edge from insn"). The compiler makes such a loop if it enters
// it in the middle. Unroll it then.
func TestLoopsCloseByAJump(t *testing.T) {
	spec, err := loadKernel()
	if err != nil {
		t.Fatal(err)
	}
	loops := 0
	for name, p := range spec.Programs {
		edges, starts := controlFlow(p.Instructions)
		seen, onPath := map[asm.RawInstructionOffset]bool{}, map[asm.RawInstructionOffset]bool{}
		var visit func(asm.RawInstructionOffset)
		visit = func(at asm.RawInstructionOffset) {
			seen[at], onPath[at] = true, true
			for _, e := range edges[at] {
				switch {
				case !seen[e.to]:
					visit(e.to)
				case onPath[e.to] && e.isJump:
					loops++
				case onPath[e.to]:
					t.Errorf("%s: a loop closes by falling through from instruction %d to %d", name, at, e.to)
				}
			}
			onPath[at] = false
		}
		for _, at := range starts {
			visit(at)
		}
	}
	if loops == 0 {
		t.Error("found no loop, but the programs have some")
	}
}
