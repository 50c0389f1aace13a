"""A compiler from a typed subset of Python to eBPF (RFC 9669), so that hosts need no C compiler. It knows nothing of
networks.

A program is an ordinary function, which mypy checks and, if it uses no maps or helpers, CPython can run. The compiler
reads its source, and treats every value other than a number or a Struct as a constant: modules, enumerations, maps.
Calls are inlined, except those of `@separate` functions, which the kernel's verifier checks once each. There is no
optimizer.

    language     what programs may contain: structures, maps, atomics, helpers
    compiler     from the syntax tree to operations on any number of variables
    operations   these operations; liveness, and a register or a stack slot for each variable
    encoding     from operations to instructions
    linking      joins the functions of a program, with their types for the verifier and each instruction's source line

Begin with `language.py`, then `compile_program`. `pyovn.runtime.linux.bpf_loader` loads the result and shares its maps;
`pyovn.vswitch.datapath.ebpf.program` is written in the subset.

Source outside the subset raises `CompileError`, which names the file and line.
"""
