import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { syntaxHighlighting } from "@codemirror/language";
import { searchKeymap } from "@codemirror/search";
import { EditorState } from "@codemirror/state";
import { EditorView, highlightActiveLine, keymap, lineNumbers } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { nonce } from "../../lib/nonce";

interface Props {
  text: string;
  /** Without it the text cannot be edited. */
  onEdit?: (text: string) => void;
}

export function CodeBox({ text, onEdit }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>();
  const latest = useRef({ text, onEdit });
  latest.current = { text, onEdit };
  const readOnly = !onEdit;

  useLayoutEffect(() => {
    const extensions = [
      EditorView.cspNonce.of(nonce),
      EditorView.contentAttributes.of({ "aria-label": "YAML" }),
      EditorView.lineWrapping,
      EditorState.readOnly.of(readOnly),
      EditorView.updateListener.of(({ docChanged, state }) => {
        if (docChanged && state.doc.toString() !== latest.current.text) latest.current.onEdit?.(state.doc.toString());
      }),
      keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
      [lineNumbers(), highlightActiveLine(), history(), yaml(), syntaxHighlighting(classHighlighter)],
    ];
    const editor = new EditorView({ doc: latest.current.text, extensions, parent: box.current ?? undefined });
    view.current = editor;
    return () => editor.destroy();
  }, [readOnly]);

  useLayoutEffect(() => {
    const editor = view.current;
    if (editor && editor.state.doc.toString() !== text)
      editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: text } });
  }, [text]);

  return <div class="code card" ref={box} />;
}
