import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { syntaxHighlighting, syntaxTree } from "@codemirror/language";
import { searchKeymap } from "@codemirror/search";
import { Compartment, EditorState } from "@codemirror/state";
import { EditorView, highlightActiveLine, keymap, lineNumbers } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { nonce } from "../lib/nonce";
import { type Field, FieldHelp } from "./FieldHelp";

interface Props {
  text: string;
  /** Without it the text cannot be edited. */
  onEdit?: (text: string) => void;
}

const undoHistory = new Compartment();

/** The field at the cursor. Items of lists are no part of its path. */
function fieldAt(state: EditorState): Field {
  const textOf = (node?: { from: number; to: number } | null) =>
    node ? state.sliceDoc(node.from, node.to).replace(/^["']|["']$/g, "") : "";
  const line = state.doc.lineAt(state.selection.main.head);
  const firstLetter = line.from + line.text.search(/[^\s-]|$/);
  const position = Math.max(firstLetter + 1, state.selection.main.head);
  const field: Field = { apiVersion: "", kind: "", path: [] };
  for (let node = syntaxTree(state).resolveInner(Math.min(position, line.to), -1); node.parent; node = node.parent) {
    if (node.name === "Pair") field.path.unshift(textOf(node.getChild("Key")));
    if (node.parent.name !== "Document") continue;
    for (const pair of node.getChildren("Pair")) {
      const key = textOf(pair.getChild("Key"));
      if (key === "apiVersion" || key === "kind") field[key] = textOf(pair.lastChild);
    }
  }
  return field;
}

export function CodeBox({ text, onEdit }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  const latest = useRef({ text, onEdit });
  latest.current = { text, onEdit };
  const readOnly = !onEdit;
  const [field, setField] = useState<Field>();

  useLayoutEffect(() => {
    const extensions = [
      EditorView.cspNonce.of(nonce),
      EditorView.contentAttributes.of({ "aria-label": "YAML", tabindex: "0" }),
      EditorView.lineWrapping,
      EditorState.readOnly.of(readOnly),
      EditorView.updateListener.of(({ docChanged, selectionSet, state }) => {
        if (selectionSet) setField(fieldAt(state));
        if (docChanged && state.doc.toString() !== latest.current.text) latest.current.onEdit?.(state.doc.toString());
      }),
      keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
      [lineNumbers(), highlightActiveLine(), undoHistory.of(history()), yaml(), syntaxHighlighting(classHighlighter)],
    ];
    const editor = new EditorView({ doc: latest.current.text, extensions, parent: box.current ?? undefined });
    view.current = editor;
    return () => editor.destroy();
  }, [readOnly]);

  useLayoutEffect(() => {
    const editor = view.current;
    if (!editor || editor.state.doc.toString() === text) return;
    // Undo begins at this text, so that it cannot take back another client's change.
    editor.dispatch({
      changes: { from: 0, to: editor.state.doc.length, insert: text },
      effects: undoHistory.reconfigure([]),
    });
    editor.dispatch({ effects: undoHistory.reconfigure(history()) });
  }, [text]);

  return (
    <>
      <div class="code card" ref={box} />
      <FieldHelp field={field} />
    </>
  );
}
