import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { startRebuild } from '../actions/rebuilds.ts';
import { ChangeButton } from '../components/button.tsx';
import { Choice, Field } from '../components/field.tsx';
import { Panel } from '../components/panel.tsx';

export function RebuildForm({ pipeline }: { readonly pipeline: string }): JSX.Element {
  const [keys, setKeys] = useState<'one' | 'changed' | 'bookmark' | 'all'>('one');
  const [text, setText] = useState('');
  const [handler, setHandler] = useState('');
  const [name, setName] = useState('');
  const [unfinished, setUnfinished] = useState<'continue' | 'restart'>('continue');
  const [incomplete, setIncomplete] = useState<'leave' | 'allow'>('leave');
  const plan = (): Promise<boolean> =>
    startRebuild(pipeline, {
      ...(keys === 'one' && { key: text }),
      ...(keys === 'changed' && { keysChangedSince: { time: text.trim() } }),
      ...(keys === 'bookmark' && { keysChangedSince: { bookmark: text.trim() } }),
      ...(incomplete === 'allow' && { allowIncomplete: true }),
      ...(handler !== '' && { handler }),
      ...(name !== '' && { as: name }),
      ...(unfinished === 'restart' && { restart: true }),
    });
  return (
    <Panel title="Rebuild a projection">
      <div class="filters">
        <Choice
          label="Clear and rebuild"
          value={keys}
          options={[
            ['one', 'one key'],
            ['changed', 'the keys changed since a time'],
            ['bookmark', 'the keys changed since a bookmark'],
            ['all', 'all keys'],
          ]}
          onChange={setKeys}
        />
        {keys !== 'all' && (
          <Field
            label={keys === 'one' ? 'Key to rebuild' : 'Changed since'}
            value={text}
            onInput={setText}
            placeholder={keys === 'changed' ? '2h ago' : ''}
          />
        )}
        <Field label="Rebuild with" value={handler} onInput={setHandler} placeholder="default handler" />
        <Field
          label="Rebuild name"
          value={name}
          onInput={setName}
          placeholder={`${pipeline}-replay`}
          maxLength={50}
        />
        <Choice
          label="If one is unfinished"
          value={unfinished}
          options={[
            ['continue', 'continue it'],
            ['restart', 'start over'],
          ]}
          onChange={setUnfinished}
        />
        <Choice
          label="If a key lacks events"
          value={incomplete}
          options={[
            ['leave', 'leave it as it is'],
            ['allow', 'clear it, and lose their effects'],
          ]}
          onChange={setIncomplete}
        />
      </div>
      <div class="tools">
        <ChangeButton kind="main" disabled={keys !== 'all' && text.trim() === ''} onPress={plan}>
          Show the plan
        </ChangeButton>
      </div>
    </Panel>
  );
}
